/** The PKCS#11 2.40 constants that the endpoint uses, named as in the standard. */

/** Return values. */
export const CKR = {
  OK: 0x0,
  SLOT_ID_INVALID: 0x3,
  GENERAL_ERROR: 0x5,
  FUNCTION_FAILED: 0x6,
  ARGUMENTS_BAD: 0x7,
  ATTRIBUTE_SENSITIVE: 0x11,
  ATTRIBUTE_TYPE_INVALID: 0x12,
  DATA_INVALID: 0x20,
  DATA_LEN_RANGE: 0x21,
  FUNCTION_CANCELED: 0x50,
  FUNCTION_NOT_SUPPORTED: 0x54,
  KEY_HANDLE_INVALID: 0x60,
  MECHANISM_INVALID: 0x70,
  MECHANISM_PARAM_INVALID: 0x71,
  OBJECT_HANDLE_INVALID: 0x82,
  OPERATION_ACTIVE: 0x90,
  OPERATION_NOT_INITIALIZED: 0x91,
  SESSION_COUNT: 0xb1,
  SESSION_HANDLE_INVALID: 0xb3,
  SIGNATURE_INVALID: 0xc0,
  SIGNATURE_LEN_RANGE: 0xc1,
  TOKEN_WRITE_PROTECTED: 0xe2,
  BUFFER_TOO_SMALL: 0x150,
  FUNCTION_REJECTED: 0x200,
} as const;

/** Attributes. */
export const CKA = {
  CLASS: 0x0,
  TOKEN: 0x1,
  PRIVATE: 0x2,
  LABEL: 0x3,
  VALUE: 0x11,
  CERTIFICATE_TYPE: 0x80,
  ISSUER: 0x81,
  SERIAL_NUMBER: 0x82,
  TRUSTED: 0x86,
  CERTIFICATE_CATEGORY: 0x87,
  KEY_TYPE: 0x100,
  SUBJECT: 0x101,
  ID: 0x102,
  SENSITIVE: 0x103,
  ENCRYPT: 0x104,
  DECRYPT: 0x105,
  WRAP: 0x106,
  UNWRAP: 0x107,
  SIGN: 0x108,
  SIGN_RECOVER: 0x109,
  VERIFY: 0x10a,
  VERIFY_RECOVER: 0x10b,
  DERIVE: 0x10c,
  PUBLIC_KEY_INFO: 0x129,
  EXTRACTABLE: 0x162,
  LOCAL: 0x163,
  NEVER_EXTRACTABLE: 0x164,
  ALWAYS_SENSITIVE: 0x165,
  MODIFIABLE: 0x170,
  EC_PARAMS: 0x180,
  EC_POINT: 0x181,
  ALWAYS_AUTHENTICATE: 0x202,
} as const;

/** Classes of objects. */
export const CKO = { CERTIFICATE: 1, PUBLIC_KEY: 2, PRIVATE_KEY: 3 } as const;

/** Mechanisms. */
export const CKM = { ECDSA: 0x1041, ECDSA_SHA256: 0x1044 } as const;

/** Flags of slots, tokens, sessions and mechanisms. */
export const CKF = {
  TOKEN_PRESENT: 0x1,
  WRITE_PROTECTED: 0x2,
  USER_PIN_INITIALIZED: 0x8,
  TOKEN_INITIALIZED: 0x400,
  RW_SESSION: 0x2,
  SERIAL_SESSION: 0x4,
  HW: 0x1,
  SIGN: 0x800,
  VERIFY: 0x2000,
  EC_F_P: 0x100000,
  EC_NAMEDCURVE: 0x800000,
  EC_UNCOMPRESS: 0x1000000,
} as const;

/**
 * Makes a call fail with the PKCS#11 return value `code`. Applications see only the code, so `reason` is for
 * the daemon's log.
 */
export class Pkcs11Error extends Error {
  readonly code: number;
  readonly reason: string | undefined;

  constructor(code: number, reason?: string) {
    super(reason ?? `PKCS#11 returns 0x${code.toString(16)}`);
    this.code = code;
    this.reason = reason;
  }
}
