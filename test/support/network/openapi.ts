/**
 * Importing this module checks every response of the HTTPS API in this process against the daemon's OpenAPI
 * description. A mismatch throws an uncaught exception, which fails the test or makes the daemon exit. KMS
 * responses are not checked here, because the AWS SDK parses them according to AWS's own model.
 */
import { z } from 'zod';
import { HttpServer } from '#src/apps/endpoints/http/http-server.js';
import { memoized } from '#src/core/memoized.js';

interface Described {
  readonly content?: Readonly<Record<string, { readonly schema: object }>>;
}
interface Operation {
  readonly responses: Readonly<Record<string, Described>>;
}
interface Description {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: object };
}

let description: Description;

const validatorOf = memoized((schema: object): z.ZodType => {
  const whole = JSON.stringify({ ...schema, $defs: description.components.schemas });
  return z.fromJSONSchema(JSON.parse(whole.replaceAll('#/components/schemas/', '#/$defs/')));
});

const fits = (template: string, path: string): boolean =>
  new RegExp(`^${template.replace(/\{\w+\}/g, '[^/]+')}/?$`).test(path);

/** Returns the reason why a response violates the description, or undefined if it conforms. */
export async function mismatchOf(
  method: string,
  path: string,
  response: Response,
): Promise<string | undefined> {
  const { openApi } = await import('#src/apps/endpoints/http/openapi.js');
  description ??= openApi('0.0.0') as Description;
  const { paths } = description;
  const [, route] = Object.entries(paths).find(([template]) => fits(template, path)) ?? [];
  const operation = route?.[method === 'HEAD' ? 'get' : method.toLowerCase()];
  // A request to an unknown route can only fail. All routes have the same error format, so use that of
  // `/v1/sign`.
  const failure =
    response.status >= 400 ? (operation ?? paths['/v1/sign']!.post!).responses.default : undefined;
  const described = operation?.responses[response.status] ?? failure;
  if (described === undefined) return 'the route or its status is not described';
  const text = await response.text();
  if (described.content === undefined || method === 'HEAD')
    return text === '' ? undefined : 'no body is described';
  const type = response.headers.get('content-type')?.replace('; charset=utf-8', '') ?? '';
  const content = described.content[type];
  if (content === undefined) return 'the content type is not described';
  const { error } = validatorOf(content.schema).safeParse(type === 'text/csv' ? text : JSON.parse(text));
  return error && z.prettifyError(error);
}

async function checked({ method, url }: Request, response: Response): Promise<Response> {
  if (response.headers.has('x-amzn-RequestId')) return response;
  const { pathname } = new URL(url);
  const body = response.body && (await response.arrayBuffer());
  const mismatch = await mismatchOf(method, pathname, new Response(body, response)).catch(String);
  if (mismatch === undefined) return new Response(body, response);
  const message = `OpenAPI does not allow the answer ${response.status} to ${method} ${pathname}: ${mismatch}`;
  process.nextTick(() => {
    throw new Error(message);
  });
  return Response.json({ code: 'BUG', message }, { status: 500 });
}

const { listen } = HttpServer;
HttpServer.listen = (options) => {
  const { app, setting } = options;
  const { fetch } = app;
  if (setting === 'api')
    app.fetch = async (request, ...rest) => checked(request, await fetch(request, ...rest));
  return listen(options);
};
