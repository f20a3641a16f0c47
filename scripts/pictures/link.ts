// The preview image that chat apps and social networks show for a link to the repository, at the
// size GitHub recommends.

import { openPage } from '../../test/support/programs/browser.ts';

const APPEARANCE = { viewport: { width: 1280, height: 640 } };

const PAGE = `<!doctype html>
<body style="margin: 0; background: #0d1117">
<svg viewBox="0 0 1280 640" style="display: block" font-family="sans-serif" font-size="30" fill="#e6edf3">
  <text x="80" y="160" font-size="96" font-weight="bold">quorate</text>
  <text x="80" y="240" font-size="48">Gossip membership that knows</text>
  <text x="80" y="295" font-size="48">when it is in the minority.</text>
  <text x="80" y="345" fill="#9198a1">With locks and service failover built on that</text>
  <text x="80" y="440">host-1</text>
  <rect x="210" y="400" width="450" height="60" rx="8" fill="#1a7f37"/>
  <text x="640" y="440" text-anchor="end">cut off: it stops first</text>
  <text x="80" y="530">host-2</text>
  <rect x="750" y="490" width="450" height="60" rx="8" fill="#1a7f37"/>
  <text x="770" y="530">then the next one starts</text>
  <path d="M660 380V570M750 380V570" stroke="#9198a1" stroke-width="2" stroke-dasharray="8"/>
</svg>`;

export async function linkPicture(): Promise<Buffer> {
  await using page = await openPage(`data:text/html,${encodeURIComponent(PAGE)}`, APPEARANCE);
  return await page.screenshot();
}
