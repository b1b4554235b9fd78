/** Orders to daemons in memory, as the control socket takes them. */
import { handleCall } from '#src/endpoints/control/calls.js';
import type { ServiceParts, User } from '#src/service/parts.js';
import { Service } from '#src/service/service.js';

export const handleLine = (parts: ServiceParts, line: unknown, user: User): Promise<object> =>
  handleCall(new Service(parts), line, user);
