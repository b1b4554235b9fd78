/** The page History: the requests that have ended. */
import type { CommandResult } from '../../../service/schemas.js';
import { ask } from './client.js';
import { card, head, table } from './components.js';
import type { Page } from './page.js';

export const HISTORY: Page<CommandResult<'history'>> = {
  name: 'history',
  title: 'History',
  icon: 'M3 12a9 9 0 1 0 3-6.7L3 8m0-5v5h5m4-1v5l3 2',
  load: (_, signal) => ask('/history', undefined, signal),
  draw: (_, found) => [
    head('History'),
    found &&
      card(
        table(
          ['Request', 'State'],
          found.requests.map(({ id, state }) => ({ cells: [id, state] })),
        ),
      ),
  ],
};
