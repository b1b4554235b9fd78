/** The routes and the style of the page History. */
import type { Section } from './section.js';

export const HISTORY: Section = {
  routes: {
    'GET /history': ({ service, order: { limit, ...filter }, user }) =>
      service.run('history', { ...filter, limit: limit === undefined ? undefined : Number(limit) }, user),
    'GET /history/:id': ({ service, params: { id }, user }) => service.run('kept-request', { id }, user),
  },
  style: '',
};
