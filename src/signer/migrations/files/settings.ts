/** Moves the setting `api.nodes` to the front of `nodes`, where its entries keep their order and numbers. */
import { z } from 'zod';
import { parseJson } from '../../../core/json-file.js';
import { removeAt, setAt } from '../../../policy/authoring/json-edits.js';

const nodeList = z.array(z.looseObject({}));
const oldSettings = z.looseObject({ api: z.looseObject({ nodes: nodeList }), nodes: nodeList.default([]) });

/** Returns the new text of the settings file, or undefined if a list is invalid. */
export function withApiNodesMoved(text: string): string | undefined {
  const settings = oldSettings.safeParse(parseJson(text, 'the settings')).data;
  if (settings === undefined) return undefined;
  const first = settings.api.nodes;
  const rest = settings.nodes.filter(
    ({ chain, url }) => !first.some((node) => node.chain === chain && node.url === url),
  );
  return setAt(removeAt(text, ['api', 'nodes']), ['nodes'], [...first, ...rest]);
}
