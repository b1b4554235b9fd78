/**
 * Approvers who use the console in a real browser. Their passkeys are in the browser's virtual authenticator.
 */
import type { Page } from 'playwright-core';
import { goTo, newBrowser, newPage, type PageTitle } from '../programs/browser.js';
import type { Authenticator } from './approvals.js';

export class Approver {
  readonly name: string;
  readonly page: Page;

  private constructor(name: string, page: Page) {
    this.name = name;
    this.page = page;
  }

  /**
   * Opens a browser for the approver. Errors that the browser reports are appended to `faults`. If `owned` is
   * given, the virtual authenticator holds its passkey as a non-resident credential, like a hardware security
   * key.
   */
  static async arrive(name: string, faults: string[], owned?: Authenticator): Promise<Approver> {
    const context = await newBrowser();
    const page = await newPage(context, faults);
    // The virtual authenticator belongs to the window, so it works for every console that the window opens.
    const devTools = await context.newCDPSession(page);
    await devTools.send('WebAuthn.enable');
    const { authenticatorId } = await devTools.send('WebAuthn.addVirtualAuthenticator', {
      options: {
        protocol: 'ctap2',
        transport: 'internal',
        hasResidentKey: true,
        hasUserVerification: true,
        isUserVerified: true,
      },
    });
    if (owned !== undefined)
      await devTools.send('WebAuthn.addCredential', {
        authenticatorId,
        credential: {
          credentialId: Buffer.from(owned.passkey.id, 'base64url').toString('base64'),
          privateKey: owned.privateKey.export({ type: 'pkcs8', format: 'der' }).toString('base64'),
          rpId: 'localhost',
          isResidentCredential: false,
          signCount: 0,
        },
      });
    return new Approver(name, page);
  }

  /** Opens the address of a console, and signs in by name and passkey. */
  async signIn(address: string): Promise<void> {
    const { page, name } = this;
    await page.goto(address);
    await page.getByLabel('Your name').fill(name);
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: 'Sign out' }).waitFor();
  }

  /** Opens a console with a sign-in link that `ecdsa-mpc console` has printed. */
  async open(link: string): Promise<void> {
    await this.page.goto(link);
    await this.page.getByRole('heading', { name: 'Requests' }).waitFor();
  }

  /**
   * Opens an invitation, and creates or confirms the passkey. Returns the fingerprint that the page shows.
   */
  async accept(invitation: string, step: 'Create' | 'Confirm'): Promise<string> {
    const { page, name } = this;
    await page.goto(invitation);
    await page.getByRole('heading', { name: `Welcome, ${name}` }).waitFor();
    await page.getByRole('button', { name: `${step} passkey` }).click();
    return (await page.locator('.address').textContent())!;
  }

  /** Goes to a page of the console that is open. */
  async goTo(title: PageTitle): Promise<void> {
    await goTo(this.page, title);
  }

  /** Creates a passkey at the console that is open. */
  async makePasskey(): Promise<void> {
    const { page, name } = this;
    await this.goTo('Approvers and rules');
    await page.getByLabel('New passkey for').fill(name);
    await page.getByRole('button', { name: 'Create a passkey' }).click();
    await page.getByRole('button', { name: 'Create the passkey' }).click();
    await page.getByText('Now confirm the passkey at the console of another party.').first().waitFor();
  }

  /**
   * Confirms the new passkey at the console that is open. This must not be the console where the passkey was
   * created.
   */
  async confirmPasskey(): Promise<void> {
    const { page, name } = this;
    await this.goTo('Approvers and rules');
    await page.getByRole('button', { name: `Confirm as ${name}` }).click();
    await page.getByRole('button', { name: 'Confirm with passkey' }).click();
    await page.getByRole('dialog').waitFor({ state: 'detached' });
  }

  /** Approves or rejects the request with this title, at the console that is open. */
  async decide(verb: 'Approve' | 'Reject', title: RegExp, reason?: string): Promise<void> {
    const { page } = this;
    if (!(await page.getByRole('heading', { name: 'Requests', level: 1 }).isVisible()))
      await this.goTo('Requests');
    const request = page.getByRole('listitem').filter({ has: page.getByRole('heading', { name: title }) });
    await request.waitFor();
    // The buttons move when the messages appear.
    await request.getByText('Decoding…').waitFor({ state: 'detached' });
    await request.getByRole('button', { name: verb }).click();
    const dialogue = page.getByRole('dialog', { name: `${verb} this request?` });
    await dialogue.getByRole('heading', { name: title }).waitFor();
    if (reason !== undefined) await dialogue.getByLabel('Reason').fill(reason);
    await dialogue.getByRole('button', { name: `${verb} with passkey` }).click();
    await dialogue.waitFor({ state: 'detached' });
  }
}
