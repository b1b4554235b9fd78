/** The server answers `/page/qr.js` with the file of this package, because browsers cannot import it by name. */
export { encodeQR } from 'qr';
