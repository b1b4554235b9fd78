/** Passes API calls to in-memory daemons, in the format of the control socket. */
import assert from 'node:assert/strict';
import { handleCall } from '#src/apps/endpoints/control/calls.js';
import { type AssembledService, assembleService } from '#src/apps/serve/assemble-service.js';
import type { ServiceParts, User } from '#src/signer/service/parts.js';
import type { TestDaemon } from './daemons.js';

export const handleLine = (parts: ServiceParts, line: unknown, user: User): Promise<object> =>
  handleCall(assembleService(parts).service, line, user);

export const assembledAt = (
  started: TestDaemon,
  status: ServiceParts['status'] = () => assert.fail('the status is not asked for'),
): AssembledService => assembleService({ ...started, approvals: started.waiting, status });
