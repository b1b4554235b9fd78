/** This folder converts the values that earlier versions have stored in the journal's tables. */
import type { JournalStep } from '../context.js';

export const JOURNAL_STEPS: readonly JournalStep[] = [];
