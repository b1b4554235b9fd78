/** Recognises the messages whose signature lets whoever has it log in, so that no log keeps that signature. */

const JWT = /^eyJ[\w-]+\.[\w-]*$/;
/** EIP-4361, and its forms for other chains. */
const LOGIN = / wants you to sign in with your /;
const MAX_BYTES = 64 * 1024;

/** It goes by the bytes too, because the message types `bytes` and `text` can also sign a token. */
export const hasBearerToken = (
  messages: readonly { readonly kind: string; readonly message: Uint8Array }[],
): boolean =>
  messages.some(({ kind, message }) => {
    if (kind === 'jwt') return true;
    const start = new TextDecoder().decode(message.subarray(0, MAX_BYTES));
    return JWT.test(start) || LOGIN.test(start);
  });
