/** The receiving address of an account, as text and as a QR code. */
import { address } from './components.js';
import { element, svgElement } from './elements.js';
import { encodeQR } from './qr.js';

/**
 * The code holds the bare address, which every wallet and exchange reads. It is drawn as SVG elements,
 * because the content security policy allows neither markup from strings nor `data:` images.
 */
function qrCode(text: string): SVGElement {
  // The standard asks for a light border of four modules.
  const modules = encodeQR(text, 'raw', { border: 4 });
  const squares = modules.flatMap((row, y) => row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : '')));
  const viewBox = `0 0 ${modules.length} ${modules.length}`;
  return svgElement(
    'svg',
    { class: 'qr', viewBox, role: 'img', 'aria-label': 'QR code of the address' },
    svgElement('path', { d: squares.join('') }),
  );
}

export const receivingAddress = (text: string): HTMLElement =>
  element('div', { class: 'receive' }, qrCode(text), element('div', {}, address(text)));
