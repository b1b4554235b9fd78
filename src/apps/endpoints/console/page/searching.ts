/** What the pages with a search and an export share. */
import { fetchFromDaemon } from './client.js';
import { element } from './elements.js';

/**
 * Converts a form's filters to a query for the daemon. The page shows local times, but the daemon would
 * interpret a plain date in UTC. So each date is converted to the start or end of the local day.
 */
export function inLocalDays(filters: Readonly<Record<string, string>>): URLSearchParams {
  const search = new URLSearchParams(filters);
  for (const [name, clock] of Object.entries({ since: '00:00:00.000', until: '23:59:59.999' })) {
    const day = search.get(name) ?? '';
    const moment: string | null = new Date(`${day}T${clock}`).toJSON();
    if (/^\d{4}-\d\d-\d\d$/.test(day) && moment !== null) search.set(name, moment);
  }
  return search;
}

/** The browser fires no event if the URL stays the same, but the same search may find more by now. */
export function goTo(address: string): void {
  if (address === location.hash) dispatchEvent(new HashChangeEvent('hashchange'));
  else location.assign(address);
}

/** Saves the file only once all of it has arrived. */
export async function download(path: string, name: string): Promise<void> {
  const href = URL.createObjectURL(await (await fetchFromDaemon(path)).blob());
  element('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
