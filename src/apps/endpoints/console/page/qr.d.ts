/** The server answers `/page/qr.js` with this package's file, because browsers cannot import it by name. */
export { encodeQR } from 'qr';
