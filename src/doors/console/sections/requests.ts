/** The routes and the style of the page Requests. */
import type { Section } from './section.js';

export const REQUESTS: Section = {
  routes: {
    'GET /requests/:id': ({ service, params: { id }, user }) => service.run('request', { id }, user),
  },
  style: '',
};
