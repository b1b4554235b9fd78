/** The routes and the style of the page Cluster. */
import type { Section } from './section.js';

export const CLUSTER: Section = { style: '', routes: {} };
