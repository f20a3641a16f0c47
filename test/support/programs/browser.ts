// Opens pages in the machine's own Chromium, through Playwright.

import { spawnSync } from 'node:child_process';
import type { BrowserContextOptions, Page } from 'playwright-core';
import { until } from '../until.ts';

/** The browser is slow on a busy machine. */
const WAIT_MS_MAX = 120_000;

/** Returns its path, or null if Chromium is not installed. */
export function findChromium(): string | null {
  for (const name of ['chromium', 'chromium-browser', 'google-chrome']) {
    const script = `${name} --version >/dev/null && command -v ${name}`;
    const { status, stdout } = spawnSync('/bin/sh', ['-c', script], { encoding: 'utf8' });
    if (status === 0) return stdout.trim();
  }
  return null;
}

/** The page has a browser to itself, which `await using` closes. */
export async function openPage(url: string, options: BrowserContextOptions): Promise<Page> {
  // Every run of Vitest loads this file for `findChromium`, and most never open a page.
  const { chromium } = await import('playwright-core');
  const browser = await chromium.launch({ executablePath: findChromium()! });
  const page = await browser.newPage(options);
  page.setDefaultTimeout(WAIT_MS_MAX);
  await page.goto(url);
  return Object.assign(page, { [Symbol.asyncDispose]: () => browser.close() });
}

/** Waits until the page shows this text. Unlike `getByText`, this tells upper from lower case. */
export function waitForText(page: Page, text: string): Promise<void> {
  const isShown = async () => (await page.locator('body').innerText()).includes(text);
  return until(isShown, `the page shows "${text}"`, WAIT_MS_MAX);
}
