/** The routes and the style of the page People and rules. */
import type { Section } from './section.js';

export const PEOPLE: Section = { style: '', routes: {} };
