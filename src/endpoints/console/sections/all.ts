/**
 * This folder holds the server side of each console page: its routes and its CSS. The browser side is in
 * `../page`.
 *
 * - This file lists the sections, and `section.ts` defines their interface.
 * - `requests.ts`, `payments.ts`, `history.ts`, `keys.ts`, `approvers.ts` and `cluster.ts` each belong to one
 *   page.
 * - `sending.ts` has the actions of the Payments page. It shares `nonces.ts` with `suspending.ts`.
 * - `history-search.ts` and `history-story.ts` provide the data of the History page.
 * - `policy-view.ts`, `proposals.ts` and `suspending.ts` provide the data and actions of the "Approvers and
 *   rules" page.
 */

import { PEOPLE } from './approvers.js';
import { CLUSTER } from './cluster.js';
import { HISTORY } from './history.js';
import { KEYS } from './keys.js';
import { PAYMENTS } from './payments.js';
import { REQUESTS } from './requests.js';
import type { ConsoleSection } from './section.js';

export const SECTIONS: readonly ConsoleSection[] = [REQUESTS, PAYMENTS, HISTORY, KEYS, PEOPLE, CLUSTER];
