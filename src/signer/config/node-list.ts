/**
 * The setting `nodes`, which lists the Ethereum nodes that the daemon uses. The URL of a node may contain an
 * API key, so no error message quotes a URL.
 */
import { z } from 'zod';
import { MpcError } from '../../core/errors.js';
import { displayPath } from '../storage/files/files.js';

const nodeSchema = z.strictObject({
  chain: z.int().min(1).describe('chain id; 1 is Ethereum'),
  url: z.string().describe("the node's URL, `https://…` or `http://…`; it may contain an API key"),
});
export type NodeAddress = Readonly<z.output<typeof nodeSchema>>;

export interface NodeSettings {
  readonly nodes?: readonly NodeAddress[] | undefined;
}

/** A node's *number* is its position in this list, counted from 1. */
export const nodesOf = ({ nodes = [] }: NodeSettings): readonly NodeAddress[] => nodes;

/** The error for a settings file at `path` that has the former setting `api.nodes`. */
export class ApiNodesError extends MpcError {
  constructor(readonly path: string) {
    super('CONFIG', `${displayPath(path)}: api.nodes is no longer a setting`, {
      hint: 'move its entries to the front of the top-level list `nodes`; a daemon does that when it starts, if it may write the file',
    });
  }
}

export function isNodeUrl(text: unknown): boolean {
  if (typeof text !== 'string' || !URL.canParse(text)) return false;
  const { protocol, port, username, password } = new URL(text);
  try {
    decodeURIComponent(`${username}:${password}`);
  } catch {
    return false;
  }
  return (protocol === 'https:' || protocol === 'http:') && port !== '0';
}

/**
 * Finds problems in the list, and describes them without quoting a URL. This runs before the schema, whose
 * own error messages would quote the URL.
 */
function problemOf(value: unknown): string | undefined {
  if (!Array.isArray(value)) return 'is not a list';
  const nodes = value as readonly (Partial<NodeAddress> | null)[];
  const at = nodes.findIndex((node) => !isNodeUrl(node?.url));
  if (at >= 0) return `has no url of HTTP in its entry ${at + 1}`;
  const entries = new Set(
    nodes.map((node) => (typeof node!.chain === 'number' ? `${node!.chain} ${node!.url}` : node)),
  );
  return entries.size < nodes.length ? 'names a node twice' : undefined;
}

export const nodeList = z.preprocess((value, context) => {
  const message = problemOf(value);
  if (message === undefined) return value;
  const hint = 'write for example [{"chain": 1, "url": "https://node.example.com/KEY"}]';
  context.addIssue({ code: 'custom', message, params: { hint }, input: '...' });
  return z.NEVER;
}, z.array(nodeSchema));
