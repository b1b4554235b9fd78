/**
 * An *invitation* tells a new machine its name, the other parties and the signing policy. It takes the place
 * of the flags of `init`, and grants nothing.
 */
import { z } from 'zod';
import { jsonOf } from '../../../core/json.js';
import { clusterJsonOf } from '../../../signer/certificates/cluster-changes.js';
import { type ClusterConfig, clusterSchema } from '../../../signer/config/cluster.js';
import { readText } from '../../../signer/storage/files/files.js';
import type { PastedFile } from '../pasted-text.js';
import { wrongAnswer } from './dialog.js';
import { type LostMachine, lostMachineSchema } from './notes.js';
import { clusterText } from './parties.js';

/**
 * Only the fields that the new operator is shown. All others come with the bundle, which lists each as a
 * change. Otherwise an invitation could bring a list of tokens or contracts that nobody has read.
 */
const party = z.strictObject({ name: z.string(), address: z.string(), cert: z.string(), key: z.string() });
const invitationSchema = lostMachineSchema.extend({
  cluster: z.strictObject({
    ca_cert: z.string(),
    parties: z.array(party),
    multiplication: clusterSchema.shape.multiplication,
    policy: z.unknown().optional(),
  }),
});

export interface Invitation {
  readonly clusterText: string;
  readonly lost: LostMachine;
}

/** `text` is the cluster file, which may not be written yet. */
export function invitationTo(
  name: string,
  cluster: ClusterConfig,
  lost: LostMachine = {},
  text = readText(cluster.path),
): PastedFile {
  const { ca_cert, parties, policy } = clusterJsonOf(text);
  const entries = (parties as z.output<typeof party>[]).map(({ name, address, cert, key }) => ({
    name,
    address,
    cert,
    key,
  }));
  const file = { ca_cert, parties: entries, multiplication: cluster.multiplication, policy };
  return { kind: 'invitation', party: name, content: JSON.stringify({ cluster: file, ...lost }) };
}

export function readInvitation({ content }: PastedFile): Invitation {
  const { data } = invitationSchema.safeParse(jsonOf(content, 'the invitation', 'USAGE'));
  if (data === undefined)
    throw wrongAnswer(
      'this version of ecdsa-mpc cannot read the invitation',
      'install the same version everywhere',
    );
  const { cluster, ...lost } = data;
  return { clusterText: clusterText(cluster), lost };
}
