/** The step of `setup` for the webhook that receives notifications. */
import type { Status } from '../../../signer/api/schemas.js';
import { ChatWebhook } from '../../endpoints/notifications/receiver.js';
import { connectWebhook } from '../actions/notifications.js';
import type { Dialog } from './dialog.js';
import { done, type Finding, NOT_YET, open } from './finding.js';
import type { Machine } from './machine.js';

export function chatFinding(machine: Machine, status: Status | undefined): Finding {
  if (!machine.settings().notifications) return open('no webhook for notifications', 'notifications setup');
  if (status === undefined) return NOT_YET;
  if (!status.notifications) return open('the daemon does not use the webhook', 'reload');
  const { problem } = status.notifications;
  return problem === undefined ? done('set') : open(problem, 'notifications test');
}

export async function chooseChat({ options, context }: Machine, dialog: Dialog): Promise<void> {
  dialog.explain(
    'Create an incoming webhook in Slack, Mattermost, Teams, Google Chat or Discord. Requests for approval are posted there. ' +
      'A bare Enter skips this step.',
  );
  await dialog.askSecret('URL of the webhook', (url) =>
    url === '' ? undefined : connectWebhook(() => new ChatWebhook(url, 'the input'), options, context),
  );
}
