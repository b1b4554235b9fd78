/** The server answers `/page/policy-words.js` with this module, which the command line uses too. */
export { summaryWords } from '../../../crypto/access/policy-words.js';
