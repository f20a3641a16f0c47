// Runs headless Chromium and drives it over its debugging pipe, which carries NUL-terminated JSON
// messages.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { until } from '../until.ts';

/** The browser is slow on a busy machine. */
const WAIT_MS_MAX = 120_000;

/** Returns null if Chromium is not installed. */
export function findChromium(): string | null {
  return (
    ['chromium', 'chromium-browser', 'google-chrome'].find(
      (name) => spawnSync(name, ['--version']).status === 0,
    ) ?? null
  );
}

export interface Appearance {
  readonly width: number;
  readonly height: number;
  readonly isDark?: boolean;
  /** Device pixels per CSS pixel. */
  readonly scale?: number;
}

interface Message {
  readonly id?: number;
  readonly result?: Readonly<Record<string, unknown>>;
  readonly error?: { readonly message: string };
}

export class Browser {
  readonly #child: ChildProcess;
  readonly #profile = mkdtempSync(join(tmpdir(), 'quorate-chromium-'));
  readonly #waiting = new Map<number, (message: Message) => void>();
  #count = 0;

  constructor(program: string) {
    const flags = [
      '--headless',
      '--no-sandbox',
      '--disable-gpu',
      '--hide-scrollbars',
      '--remote-debugging-pipe',
      `--user-data-dir=${this.#profile}`,
    ];
    this.#child = spawn(program, flags, { stdio: ['ignore', 'ignore', 'ignore', 'pipe', 'pipe'] });
    let unread = '';
    (this.#child.stdio[4] as Readable).setEncoding('utf8').on('data', (chunk: string) => {
      const messages = (unread + chunk).split('\0');
      unread = messages.pop()!;
      for (const text of messages) {
        const message = JSON.parse(text) as Message;
        if (message.id !== undefined) this.#waiting.get(message.id)?.(message);
      }
    });
  }

  async open(url: string, appearance: Appearance): Promise<Page> {
    const { targetId } = await this.send('Target.createTarget', { url: 'about:blank' });
    const { sessionId } = await this.send('Target.attachToTarget', { targetId, flatten: true });
    const page = new Page(this, String(sessionId));
    await page.wear(appearance);
    await page.send('Page.navigate', { url });
    return page;
  }

  send(
    method: string,
    params: object,
    sessionId?: string,
  ): Promise<Readonly<Record<string, unknown>>> {
    const id = ++this.#count;
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, ({ result = {}, error }) => {
        this.#waiting.delete(id);
        if (error === undefined) resolve(result);
        else reject(new Error(`${method}: ${error.message}`));
      });
      (this.#child.stdio[3] as Writable).write(
        `${JSON.stringify({ id, method, params, ...(sessionId && { sessionId }) })}\0`,
      );
    });
  }

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#child.once('close', resolve));
    // Killing the browser would leave behind child processes that still write to its profile.
    void this.send('Browser.close', {});
    await closed;
    rmSync(this.#profile, { recursive: true, force: true, maxRetries: 10 });
  }
}

export class Page {
  readonly #browser: Browser;
  readonly #session: string;

  constructor(browser: Browser, session: string) {
    this.#browser = browser;
    this.#session = session;
  }

  send(method: string, params: object): Promise<Readonly<Record<string, unknown>>> {
    return this.#browser.send(method, params, this.#session);
  }

  async wear({ width, height, isDark = false, scale = 1 }: Appearance): Promise<void> {
    await this.send('Emulation.setDeviceMetricsOverride', {
      width,
      height,
      deviceScaleFactor: scale,
      mobile: false,
    });
    const features = [{ name: 'prefers-color-scheme', value: isDark ? 'dark' : 'light' }];
    await this.send('Emulation.setEmulatedMedia', { features });
  }

  /** Evaluates a JavaScript expression in the page and returns its value. */
  async find(expression: string): Promise<unknown> {
    const { result, exceptionDetails } = await this.send('Runtime.evaluate', {
      expression,
      returnByValue: true,
      awaitPromise: true,
    });
    if (exceptionDetails !== undefined) {
      throw new Error(`${expression}: ${JSON.stringify(exceptionDetails)}`);
    }
    return (result as { readonly value?: unknown }).value;
  }

  /** Waits until this JavaScript expression is true. */
  until(expression: string): Promise<void> {
    return until(async () => (await this.find(expression)) === true, expression, WAIT_MS_MAX);
  }

  /** Waits until the page contains this text. */
  waitForText(text: string): Promise<void> {
    return this.until(`document.body?.innerText.includes(${JSON.stringify(text)})`);
  }

  /** Presses and releases a key. */
  async press(key: 'Tab' | 'ArrowRight' | 'Enter' | 'Escape'): Promise<void> {
    const windowsVirtualKeyCode = { Tab: 9, ArrowRight: 39, Enter: 13, Escape: 27 }[key];
    const text = key === 'Enter' ? '\r' : '';
    for (const type of ['keyDown', 'keyUp']) {
      await this.send('Input.dispatchKeyEvent', {
        type,
        key,
        code: key,
        windowsVirtualKeyCode,
        text,
      });
    }
  }

  async picture(): Promise<Buffer> {
    const { data } = await this.send('Page.captureScreenshot', { format: 'png' });
    return Buffer.from(String(data), 'base64');
  }
}
