/** The pages of the console, in the order of the navigation. */

import { PEOPLE } from './approvers.js';
import { CLUSTER } from './cluster.js';
import { HISTORY } from './history.js';
import { KEYS } from './keys.js';
import type { ConsolePage } from './page.js';
import { PAYEES } from './payees.js';
import { PAYMENTS } from './payments.js';
import { REQUESTS } from './requests.js';
import { STATEMENT } from './statement.js';

export const PAGES: readonly ConsolePage<unknown>[] = [
  REQUESTS,
  PAYMENTS,
  PAYEES,
  HISTORY,
  KEYS,
  PEOPLE,
  CLUSTER,
  STATEMENT,
];
