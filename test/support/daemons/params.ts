/** Passes API calls to in-memory daemons, in the format of the control socket. */
import { handleCall } from '#src/endpoints/control/calls.js';
import type { ServiceParts, User } from '#src/service/parts.js';
import { Service } from '#src/service/service.js';

export const handleLine = (parts: ServiceParts, line: unknown, user: User): Promise<object> =>
  handleCall(new Service(parts), line, user);
