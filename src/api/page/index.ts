// The web page: one HTML file that includes its style and script. Its Content-Security-Policy allows only these.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { EVENT_TYPES } from '../../event-types.ts';

export interface PageDependencies {
  readonly html: string;
  readonly css: string;
  readonly js: string;
}

/** Set by scripts/build.mjs. Without a build, the files are read from this folder. */
declare const PAGE: PageDependencies | undefined;

export interface Page {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

let page: Page | null = null;

export function thePage(): Page {
  page ??= pageOf(typeof PAGE === 'undefined' ? partsOfSources() : PAGE);
  return page;
}

function pageOf({ html, css, js: script }: PageDependencies): Page {
  // An EventSource only receives named events that it listens for, so the page needs the list.
  const js = `const EVENT_TYPES = ${JSON.stringify(EVENT_TYPES)};\n${script}`;
  const policy = [
    "default-src 'none'",
    `script-src ${hashOf(js)}`,
    `style-src ${hashOf(css)}`,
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
    // A function as replacement, because `$` has a special meaning in a replacement text.
    body: html.replace('<style>', (tag) => tag + css).replace('<script>', (tag) => tag + js),
  };
}

function hashOf(text: string): string {
  return `'sha256-${createHash('sha256').update(text).digest('base64')}'`;
}

function partsOfSources(): PageDependencies {
  const read = (file: string): string => readFileSync(new URL(file, import.meta.url), 'utf8');
  return { html: read('./page.html'), css: read('./page.css'), js: read('./page.js') };
}
