/** Converts the file `clients` from versions 1 to 5. */
import { z } from 'zod';
import { Secret } from '../../../core/bytes.js';
import { decodeAs, encode, type PlainData } from '../../../core/codec.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { CONTENT_MAX_BYTES } from '../../storage/keystore/sealed.js';
import { ifIntact } from './old-files.js';

const oldClients = z.strictObject({
  version: z.literal([1, 2, 3, 4, 5]),
  clients: z.array(z.looseObject({})),
});

/**
 * The fields that a client may lack. `limitsMade` gets the stricter value, because version 1 does not record
 * whether the operator wanted that restriction.
 */
const LATER_FIELDS = {
  made: [],
  begun: [],
  limitsMade: true,
  oldSecrets: [],
  webhook: null,
  path: null,
  identity: null,
  expiry: null,
};

export function convertClients(store: Keystore): void {
  using before = ifIntact(() => store.readOwn('clients'));
  const file = before && ifIntact(() => decodeAs(oldClients, before.bytes, CONTENT_MAX_BYTES, Infinity));
  if (file === undefined) return;
  const clients = file.clients.map((client) => ({ ...LATER_FIELDS, ...client }));
  using after = Secret.own(encode({ version: 6, clients } as PlainData));
  store.writeOwn('clients', after);
}
