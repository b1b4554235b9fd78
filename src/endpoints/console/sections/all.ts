/** The pages of the console, as the server knows them. */
import { CLUSTER } from './cluster.js';
import { HISTORY } from './history.js';
import { KEYS } from './keys.js';
import { PEOPLE } from './people.js';
import { REQUESTS } from './requests.js';
import type { Section } from './section.js';

export const SECTIONS: readonly Section[] = [REQUESTS, HISTORY, KEYS, PEOPLE, CLUSTER];
