// Opens pages in the machine's own Chromium, through Playwright.

import { spawnSync } from 'node:child_process';
import type { BrowserContextOptions, Page } from 'playwright-core';
import { until } from '../until.ts';

/** The timeout for anything on a page. It's long because the browser is slow on a busy machine. */
const PAGE_TIMEOUT_MS = 120_000;

/** Returns the path of Chromium or Chrome, or null if neither is installed. */
export function findChromium(): string | null {
  for (const name of ['chromium', 'chromium-browser', 'google-chrome']) {
    const script = `${name} --version >/dev/null && command -v ${name}`;
    const { status, stdout } = spawnSync('/bin/sh', ['-c', script], { encoding: 'utf8' });
    if (status === 0) return stdout.trim();
  }
  return null;
}

/**
 * Opens `url` in a new browser. Declare the page with `await using`, so that the browser is closed
 * afterward.
 */
export async function openPage(url: string, options: BrowserContextOptions): Promise<Page> {
  // Import Playwright lazily. Every Vitest run loads this file for `findChromium`, but few open a
  // page.
  const { chromium } = await import('playwright-core');
  const browser = await chromium.launch({ executablePath: findChromium()! });
  const page = await browser.newPage(options);
  page.setDefaultTimeout(PAGE_TIMEOUT_MS);
  await page.goto(url);
  return Object.assign(page, { [Symbol.asyncDispose]: () => browser.close() });
}

/** Waits until the page shows this text. Unlike Playwright's `getByText`, it's case-sensitive. */
export function waitForText(page: Page, text: string): Promise<void> {
  const isShown = async () => (await page.locator('body').innerText()).includes(text);
  return until(isShown, `the page shows "${text}"`, PAGE_TIMEOUT_MS);
}
