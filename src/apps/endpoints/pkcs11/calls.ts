/**
 * Dispatches the calls of PKCS#11 functions. Applications send these calls through the library p11-kit, whose
 * protocol identifies each function by a number. Unsupported functions are rejected.
 */
import { asMpcError } from '../../../core/errors.js';
import { MAX_SESSIONS, type Pkcs11Application, type Pkcs11Response, SLOT } from './application.js';
import { CKF, CKM, CKR, Pkcs11Error } from './constants.js';
import {
  answerOf,
  failureOf,
  malformed,
  Pkcs11FieldReader,
  padded,
  UNAVAILABLE,
  ulong,
  ulongs,
  version,
} from './wire.js';

const MANUFACTURER = padded('ecdsa-mpc', 32);
const VERSIONS = [version(1, 0), version(1, 0)];
const HANDSHAKE = 'PRIVATE-GNOME-KEYRING-PKCS11-PROTOCOL-V-1';

const INFO = [version(2, 40), MANUFACTURER, ulong(0), padded('threshold keys', 32), version(1, 0)];
const SLOT_INFO = [padded('ecdsa-mpc', 64), MANUFACTURER, ulong(CKF.TOKEN_PRESENT), ...VERSIONS];
const TOKEN_INFO = [
  // Label, manufacturer, model and serial number.
  ...[padded('mpc', 32), MANUFACTURER, padded('daemon', 16), padded('1', 16)],
  ulong(CKF.TOKEN_INITIALIZED | CKF.USER_PIN_INITIALIZED | CKF.WRITE_PROTECTED),
  // The maximum and current number of sessions, then the same two values for read-write sessions.
  ...[ulong(MAX_SESSIONS), UNAVAILABLE, ulong(MAX_SESSIONS), UNAVAILABLE],
  // The maximum and minimum PIN length, then the four memory sizes.
  ...[ulong(255), ulong(0), UNAVAILABLE, UNAVAILABLE, UNAVAILABLE, UNAVAILABLE],
  ...VERSIONS,
  padded('', 16),
];
const EC_FLAGS = CKF.EC_F_P | CKF.EC_NAMEDCURVE | CKF.EC_UNCOMPRESS;
/** The minimum and maximum key size in bits, then the flags. */
const MECHANISM_INFO = [256, 256, CKF.HW | CKF.SIGN | CKF.VERIFY | EC_FLAGS].map(ulong);

type CallHandler = (application: Pkcs11Application, fields: Pkcs11FieldReader) => Pkcs11Response;

/** Wraps a handler whose first argument is a slot id, and checks that id. */
const atSlot =
  (act: CallHandler): CallHandler =>
  (application, fields) => {
    if (fields.ulong() !== SLOT) throw new Pkcs11Error(CKR.SLOT_ID_INVALID);
    return act(application, fields);
  };

function initialize({ token }: Pkcs11Application, fields: Pkcs11FieldReader): Pkcs11Response {
  if (Buffer.from(fields.bytes()).toString('latin1') !== HANDSHAKE) throw malformed('is of another protocol');
  token.refresh();
  return [];
}

function slotList(_application: Pkcs11Application, fields: Pkcs11FieldReader): Pkcs11Response {
  fields.byte(); // Skip the flag that asks only for slots with a token. The only slot always has one.
  return [ulongs([SLOT], fields.uint32())];
}

/**
 * Lists the signing algorithms, which PKCS#11 calls mechanisms. `CKM_ECDSA_SHA256` comes first, because some
 * applications simply pick the first one. With that mechanism, an application sends the whole message rather
 * than a digest, so approvers can read the message.
 */
const mechanismList: CallHandler = ({ token }, fields) => [
  ulongs(token.hasKeyForDigests ? [CKM.ECDSA_SHA256, CKM.ECDSA] : [CKM.ECDSA_SHA256], fields.uint32()),
];

function mechanismInfo(_application: Pkcs11Application, fields: Pkcs11FieldReader): Pkcs11Response {
  const mechanism = fields.ulong();
  if (mechanism !== CKM.ECDSA_SHA256 && mechanism !== CKM.ECDSA) throw new Pkcs11Error(CKR.MECHANISM_INVALID);
  return MECHANISM_INFO;
}

/**
 * The supported functions by number. `types` describes the arguments in p11-kit's notation: `u` is a
 * `CK_ULONG`, `ay` is a byte array, and so on. Each incoming call must carry exactly this string.
 */
const CALLS: Readonly<Record<number, readonly [name: string, types: string, act: CallHandler]>> = {
  1: ['C_Initialize', 'ayyay', initialize],
  2: ['C_Finalize', '', (application) => application.closeAll()],
  3: ['C_GetInfo', '', () => INFO],
  4: ['C_GetSlotList', 'yfu', slotList],
  5: ['C_GetSlotInfo', 'u', atSlot(() => SLOT_INFO)],
  6: ['C_GetTokenInfo', 'u', atSlot(() => TOKEN_INFO)],
  7: ['C_GetMechanismList', 'ufu', atSlot(mechanismList)],
  8: ['C_GetMechanismInfo', 'uu', atSlot(mechanismInfo)],
  10: ['C_OpenSession', 'uu', atSlot((application, fields) => application.openSession(fields.ulong()))],
  11: ['C_CloseSession', 'u', (application, fields) => application.closeSession(fields.ulong())],
  12: ['C_CloseAllSessions', 'u', atSlot((application) => application.closeAll())],
  13: ['C_GetSessionInfo', 'u', (application, fields) => application.sessionInfo(fields.ulong())],
  18: ['C_Login', 'uuay', (application, fields) => application.setLoggedIn(fields.ulong(), true)],
  19: ['C_Logout', 'u', (application, fields) => application.setLoggedIn(fields.ulong(), false)],
  24: ['C_GetAttributeValue', 'uufA', (application, fields) => application.attributeValues(fields)],
  26: ['C_FindObjectsInit', 'uaA', (application, fields) => application.beginSearch(fields)],
  27: ['C_FindObjects', 'ufu', (application, fields) => application.nextFound(fields)],
  28: ['C_FindObjectsFinal', 'u', (application, fields) => application.endSearch(fields.ulong())],
  42: ['C_SignInit', 'uMu', (application, fields) => application.beginSigning(fields)],
  43: ['C_Sign', 'uayfy', (application, fields) => application.signWhole(fields)],
  44: ['C_SignUpdate', 'uay', (application, fields) => application.addPart(fields)],
  45: ['C_SignFinal', 'ufy', (application, fields) => application.signParts(fields)],
  48: ['C_VerifyInit', 'uMu', (application, fields) => application.beginVerifying(fields)],
  49: ['C_Verify', 'uayay', (application, fields) => application.verify(fields, 'whole')],
  50: ['C_VerifyUpdate', 'uay', (application, fields) => application.verify(fields, 'part')],
  51: ['C_VerifyFinal', 'uay', (application, fields) => application.verify(fields, 'final')],
};

/** The functions that would modify the token or export a key. */
const CHANGES: Readonly<Record<number, string>> = {
  9: 'C_InitToken',
  14: 'C_InitPIN',
  15: 'C_SetPIN',
  20: 'C_CreateObject',
  21: 'C_CopyObject',
  22: 'C_DestroyObject',
  25: 'C_SetAttributeValue',
  58: 'C_GenerateKey',
  59: 'C_GenerateKeyPair',
  60: 'C_WrapKey',
  61: 'C_UnwrapKey',
  62: 'C_DeriveKey',
};

/**
 * Returns the error for an unsupported function. If the function is in `CHANGES`, the error has a reason,
 * which is logged. Other refusals are not logged, because applications routinely try optional functions and
 * carry on without them.
 */
const refusalOf = (call: number): Pkcs11Error =>
  CHANGES[call] === undefined
    ? new Pkcs11Error(CKR.FUNCTION_NOT_SUPPORTED)
    : new Pkcs11Error(
        CKR.TOKEN_WRITE_PROTECTED,
        `${CHANGES[call]} is refused: an application can only ask for signatures; see docs/integrations/pkcs11.md`,
      );

/**
 * Logs why a call failed. `cause` is given only if the failure is an internal error, rather than bad input
 * from the application.
 */
export type FailureLogger = (reason: string, cause?: unknown) => void;

/**
 * Executes a call and returns the response body. The result is a promise only if the call waits for a
 * signature, and that promise never rejects.
 */
export function answerCall(
  application: Pkcs11Application,
  body: Uint8Array,
  log: FailureLogger,
): Uint8Array | Promise<Uint8Array> {
  const fail = (error: unknown): Uint8Array => {
    if (!(error instanceof Pkcs11Error)) log(asMpcError(error).message, error);
    else if (error.reason !== undefined) log(error.reason);
    return failureOf(error instanceof Pkcs11Error ? error.code : CKR.GENERAL_ERROR);
  };
  try {
    const fields = new Pkcs11FieldReader(body);
    const call = fields.uint32();
    const known = CALLS[call];
    if (known === undefined) throw refusalOf(call);
    const [name, types, act] = known;
    if (!Buffer.from(types).equals(fields.sized()))
      throw malformed(`of ${name} does not have the fields that p11-kit sends`);
    const answer = act(application, fields);
    return answer instanceof Promise
      ? answer.then((late) => answerOf(call, late), fail)
      : answerOf(call, answer);
  } catch (error) {
    return fail(error);
  }
}
