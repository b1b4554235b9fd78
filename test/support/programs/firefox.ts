/** Debian's Firefox with a virtual authenticator, driven through its own protocol, Marionette. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { until } from '../until.js';

const PORT = 2828;
const WAIT_SECONDS = 180;
const POLICIES = {
  DisableTelemetry: true,
  DisableAppUpdate: true,
  DisableSystemAddonUpdate: true,
  DisableFirefoxStudies: true,
  DisableFirefoxAccounts: true,
  ExtensionUpdate: false,
  CaptivePortal: false,
  NetworkPrediction: false,
  DNSOverHTTPS: { Enabled: false },
  OverrideFirstRunPage: '',
  Proxy: { Mode: 'none' },
};
const PREFERENCES = {
  'security.webauth.webauthn_enable_softtoken': true,
  'security.webauth.webauthn_enable_usbtoken': false,
  'network.connectivity-service.enabled': false,
  'browser.newtabpage.enabled': false,
  'dom.ipc.processPrelaunch.enabled': false,
};

export class Firefox implements Disposable {
  readonly #child: ChildProcess;
  readonly #socket: Socket;
  #received = Buffer.alloc(0);

  private constructor(child: ChildProcess, socket: Socket) {
    this.#child = child;
    this.#socket = socket.on('data', (part: Buffer) => {
      this.#received = Buffer.concat([this.#received, part]);
    });
  }

  /** Writes to /etc, and relies on a network with only loopback. So it runs only in `testOnCopy`. */
  static async start(): Promise<Firefox> {
    assert.ok(process.env.TEST_IS_ON_COPY);
    mkdirSync('/etc/firefox/policies', { recursive: true });
    writeFileSync('/etc/firefox/policies/policies.json', JSON.stringify({ policies: POLICIES }));
    const profile = mkdtempSync(join(tmpdir(), 'firefox-'));
    const lines = Object.entries(PREFERENCES).map(([name, value]) => `user_pref("${name}", ${value});\n`);
    writeFileSync(join(profile, 'user.js'), lines.join(''));
    const child = spawn('firefox-esr', ['--headless', '--marionette', '--profile', profile], {
      env: { ...process.env, HOME: profile },
      stdio: 'ignore',
    });
    child.unref();
    const connected = (): Promise<Socket | undefined> => {
      const socket = connect(PORT, '127.0.0.1');
      return once(socket, 'connect').then(
        () => socket,
        () => undefined,
      );
    };
    const firefox = new Firefox(child, await until(connected, 'Firefox listens', WAIT_SECONDS));
    await firefox.#next();
    await firefox.command('WebDriver:NewSession', {});
    return firefox;
  }

  /** A message is its length in bytes, a colon, and JSON. */
  #next(): Promise<unknown> {
    const take = (): unknown => {
      const start = this.#received.indexOf(':') + 1;
      const end = start + Number(this.#received.subarray(0, start - 1).toString());
      if (start === 0 || this.#received.length < end) return undefined;
      const text = this.#received.subarray(start, end).toString();
      this.#received = this.#received.subarray(end);
      return JSON.parse(text);
    };
    return until(take, 'an answer of Firefox', WAIT_SECONDS);
  }

  async command<T>(name: string, params: object): Promise<T> {
    const text = JSON.stringify([0, 1, name, params]);
    this.#socket.write(`${Buffer.byteLength(text)}:${text}`);
    const [, , error, result] = (await this.#next()) as [1, 1, { message: string } | null, { value: T }];
    if (error !== null) throw new Error(`${name}: ${error.message}`);
    return result?.value;
  }

  async open(url: string): Promise<void> {
    await this.command('WebDriver:Navigate', { url });
  }

  /** Runs `act` on the first element at `xpath`. It tries until that works, because the page redraws itself. */
  async #at<T>(xpath: string, act: (id: string) => Promise<T>): Promise<T> {
    let problem = '';
    const attempt = async (): Promise<[T] | undefined> => {
      try {
        const found = await this.command<object>('WebDriver:FindElement', { using: 'xpath', value: xpath });
        return [await act(Object.values(found)[0])];
      } catch (error) {
        problem = String(error);
        return undefined;
      }
    };
    const script = 'return document.body.innerText';
    const [result] = await until(attempt, xpath).catch(async () =>
      assert.fail(`${problem}\n${await this.command('WebDriver:ExecuteScript', { script, args: [] })}`),
    );
    return result;
  }

  textAt(xpath: string): Promise<string> {
    return this.#at(xpath, (id) => this.command<string>('WebDriver:GetElementText', { id }));
  }

  async type(xpath: string, text: string): Promise<void> {
    await this.#at(xpath, (id) => this.command('WebDriver:ElementSendKeys', { id, text }));
  }

  async press(label: string): Promise<void> {
    const xpath = `//button[normalize-space()="${label}" and not(@disabled)]`;
    await this.#at(xpath, (id) => this.command('WebDriver:ElementClick', { id }));
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
    this.#child.kill('SIGKILL');
  }
}
