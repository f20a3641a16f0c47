// Assembles the web page into one HTML file, with its style and script inlined. The
// Content-Security-Policy allows only that style and script (by their hashes), and requests to the
// agent that served the page.

import { createHash } from 'node:crypto';

export interface PageSources {
  readonly html: string;
  readonly css: string;
  readonly js: string;
}

/** The page's sources, compiled by scripts/page.mjs. The build or Vitest injects this global. */
declare const PAGE: PageSources;

export interface Page {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

let cachedPage: Page | null = null;

/** Returns the page's headers and body, which we assemble on the first call and then cache. */
export function webPage(): Page {
  cachedPage ??= assemblePage(PAGE);
  return cachedPage;
}

function assemblePage({ html, css, js }: PageSources): Page {
  const policy = [
    "default-src 'none'",
    `script-src ${policyHashOf(js)}`,
    `style-src ${policyHashOf(css)}`,
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ];
  return {
    headers: {
      'Content-Type': 'text/html; charset=utf-8',
      'Content-Security-Policy': policy.join('; '),
      'X-Content-Type-Options': 'nosniff',
      'Referrer-Policy': 'no-referrer',
      'Cache-Control': 'no-cache',
    },
    // Replace with a function, because `$` is special in a replacement string.
    body: html.replace('<style>', (tag) => tag + css).replace('<script>', (tag) => tag + js),
  };
}

/** Returns the hash of an inline script or style, in the form that the policy expects. */
function policyHashOf(text: string): string {
  return `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
}
