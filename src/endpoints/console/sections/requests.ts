/** The routes and the style of the page Requests. History draws messages in the same style. */
import type { Section } from './section.js';

export const REQUESTS: Section = {
  routes: {
    'GET /requests/:id': ({ service, params: { id }, user }) => service.run('request', { id }, user),
  },
  style: `
#search { margin-bottom: 1.25rem; }
.head + section > h2, #search + section > h2 { margin-top: 0; }
.request { padding: 0; }
.request > div { padding: 1.25rem 1.5rem; }
.request > .stand { display: flex; flex-wrap: wrap; align-items: start; gap: 0.75rem 1.5rem; padding-block: 1rem; border-top: 1px solid var(--line); }
.stand > div:first-child { flex: 1 1 20rem; min-width: 0; }
.stand p:first-child { margin-top: 0; }
.stand .buttons { margin: 0; }
.about { display: flex; flex-wrap: wrap; align-items: baseline; gap: 0.25rem 0.75rem; margin: 0 0 0.5rem; color: var(--quiet); font-size: 0.8125rem; }
/* A shadow at the lower edge says that more follows. The paper covers it at the end. */
.request .content {
  max-height: 44rem; overflow: auto;
  background:
    linear-gradient(var(--paper), var(--paper)) bottom / 100% 1.5rem no-repeat local,
    linear-gradient(transparent, var(--line)) bottom / 100% 1.5rem no-repeat;
}
.content > dl:last-child { margin-bottom: 0; }
.content dl + dl { margin-top: -0.375rem; }
.content section { margin-bottom: 1.25rem; }
.grave { font-weight: 600; }
.amount { font-variant-numeric: tabular-nums; }
dd.amount .amount { font-weight: 600; }
.listed { color: var(--accent); font-weight: 600; }
.unlisted { color: var(--caution); font-weight: 600; }
.spelt { padding: 0 0.15em; border-radius: 0.25em; background: var(--caution-wash); color: var(--caution); font: 0.9em var(--fixed); }
.raw { margin: 0.5rem 0; font: 0.8125rem/1.5 var(--fixed); white-space: pre-wrap; }
.pager { display: flex; flex-wrap: wrap; align-items: center; justify-content: space-between; gap: 0.5rem 1rem; color: var(--quiet); }
.pager .buttons { margin: 0; color: var(--ink); }
@media (max-width: 40rem) {
  .request > div { padding: 1rem; }
  .stand .buttons { width: 100%; }
}
`,
};
