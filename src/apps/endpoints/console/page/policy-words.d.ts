/** The server answers `/page/policy-words.js` with this module, which the command line uses too. */
export { summaryWords } from '../../../../mpc/crypto/access/policy-words.js';
