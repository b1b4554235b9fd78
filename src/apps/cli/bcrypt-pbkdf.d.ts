/** The types of the package `bcrypt-pbkdf`, which has none of its own. */
declare module 'bcrypt-pbkdf' {
  /**
   * OpenBSD's bcrypt_pbkdf(3). Fills `key`, and returns 0. Returns -1, and leaves `key` as it is, if the
   * passphrase or the salt is empty, or `rounds` is 0.
   */
  export function pbkdf(
    passphrase: Uint8Array,
    passphraseLength: number,
    salt: Uint8Array,
    saltLength: number,
    key: Uint8Array,
    keyLength: number,
    rounds: number,
  ): number;
}
