/** The looks of the console. A constant, as the build copies no files. */
export const STYLE = `:root {
  color-scheme: light dark;
  --paper: #fcfcfa;
  --ink: #1b1d1c;
  --quiet: #5c625f;
  --line: #d8dad6;
  --accent: #1f6353;
  --on-accent: #ffffff;
  --warning: #9a3412;
  font: 1rem/1.5 system-ui, sans-serif;
}
@media (prefers-color-scheme: dark) {
  :root {
    --paper: #161817;
    --ink: #e6e8e5;
    --quiet: #a3aaa6;
    --line: #383d3a;
    --accent: #8cc9b7;
    --on-accent: #10211c;
    --warning: #f0a37c;
  }
}

* { box-sizing: border-box; }
body { margin: 0; background: var(--paper); color: var(--ink); overflow-wrap: anywhere; }
main { max-width: 46rem; margin: 0 auto; padding: 1.5rem 1.25rem 4rem; }
main.stale { opacity: 0.6; }
h1 { margin: 0 0 2rem; font-size: 1.5rem; line-height: 1.25; }
h1 .quiet { font-weight: normal; }
h2 { margin: 3rem 0 0.5rem; font-size: 0.875rem; letter-spacing: 0.02em; color: var(--quiet); }
h3 { margin: 0 0 0.25rem; font-size: 1.125rem; line-height: 1.35; }
p { margin: 0.25rem 0; }
ul { margin: 0; padding: 0; list-style: none; }
section > ul > li { padding: 0.75rem 0; border-top: 1px solid var(--line); }
code { font: 0.875em ui-monospace, monospace; }
.quiet { color: var(--quiet); }
.warning { color: var(--warning); }
.grave { padding-left: 0.75rem; border-left: 3px solid var(--warning); font-weight: 600; }

dl { display: grid; grid-template-columns: fit-content(11rem) 1fr; gap: 0.125rem 1rem; margin: 0.5rem 0; }
dt { min-width: 6rem; color: var(--quiet); }
dd { margin: 0; white-space: pre-wrap; }
blockquote { margin: 0; padding-left: 0.75rem; border-left: 3px solid var(--line); }

.request { padding: 1.25rem 0; }
/* A shadow at the lower edge says that more follows. The paper covers it at the end. */
.content {
  max-height: 40rem;
  overflow: auto;
  background:
    linear-gradient(var(--paper), var(--paper)) bottom / 100% 1.5rem no-repeat local,
    linear-gradient(transparent, var(--line)) bottom / 100% 1.5rem no-repeat;
}
h4 { margin: 0.75rem 0 0; font-size: 1rem; }

button, input {
  min-height: 2.75rem;
  padding: 0 1.125rem;
  border: 1px solid var(--accent);
  border-radius: 0.375rem;
  background: none;
  color: var(--accent);
  font: inherit;
}
input { width: 100%; border-color: var(--quiet); color: inherit; }
button { cursor: pointer; }
button.first { background: var(--accent); color: var(--on-accent); }
button:disabled { opacity: 0.5; cursor: default; }
.buttons { display: flex; flex-wrap: wrap; gap: 0.75rem; margin: 1rem 0 0; }
:focus-visible { outline: 3px solid var(--accent); outline-offset: 2px; }
[tabindex='-1']:focus { outline: none; }
.enrol { display: grid; grid-template-columns: 1fr auto; gap: 0.25rem 0.75rem; max-width: 28rem; margin-top: 1rem; }
#search { margin-bottom: 1rem; }
.enrol label { grid-column: 1 / -1; }
summary { cursor: pointer; }
progress { display: block; width: 100%; accent-color: var(--accent); }

dialog {
  width: min(40rem, calc(100vw - 2rem));
  max-height: calc(100dvh - 2rem);
  padding: 1.5rem;
  border: 1px solid var(--line);
  border-radius: 0.5rem;
  background: var(--paper);
  color: inherit;
}
dialog::backdrop { background: rgb(0 0 0 / 50%); }
dialog h2 { margin: 0 0 0.75rem; font-size: 1.25rem; letter-spacing: 0; color: inherit; }

.news {
  position: fixed;
  inset: auto 0 0;
  margin: 0;
  padding: 0.75rem 1.25rem;
  border-top: 1px solid var(--line);
  background: var(--paper);
}
.news:empty { display: none; }

@media (max-width: 30rem) {
  dl { grid-template-columns: 5rem 1fr; }
  dt { min-width: 0; }
  .buttons button { flex: 1 0 auto; }
}
`;
