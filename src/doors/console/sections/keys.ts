/** The routes and the style of the page Keys. */
import type { Section } from './section.js';

export const KEYS: Section = { style: '', routes: {} };
