// Draws panels of labeled bars as an SVG that is as wide as a README on GitHub. It has its own
// background, because the browser's color scheme may differ from that of the page around it.

import { median } from '../../test/simulator/membership/figures.ts';

interface Chart {
  readonly title: string;
  readonly subtitle: string;
  readonly panels: readonly Panel[];
}

export interface Panel {
  readonly title: string;
  /** One per line, since SVG doesn't wrap text. */
  readonly notes: readonly string[];
  readonly bars: readonly Bar[];
}

export interface Bar {
  readonly product: string;
  readonly detail: string;
  /** The bar shows their median, and a whisker their range. */
  readonly samplesS: readonly number[];
}

// In pixels.
const WIDTH = 860;
const MARGIN = 20;
const HEADER_HEIGHT = 66;
const TEXT_WIDTH = 390;
const LABEL_WIDTH = 115;
const BAR_WIDTH_MAX = 185;
const LINE_HEIGHT = 20;

const STYLE = `
svg { --paper: #fff; --line: #d1d9e0; --ink: #1f2328; --muted: #59636e; --ours: #0969da }
@media (prefers-color-scheme: dark) {
  svg { --paper: #0d1117; --line: #3d444d; --ink: #f0f6fc; --muted: #9198a1; --ours: #4493f8 }
}
text { font: 13px Helvetica, Arial, sans-serif; fill: var(--ink) }
.paper { fill: var(--paper); stroke: var(--line) }
.title { font-size: 14px; font-weight: bold }
.note { font-size: 12px; fill: var(--muted) }
.ours { fill: var(--ours) }
.peer { fill: #8c959f }
.range { stroke: var(--ink) }
`;

export function barChart({ title, subtitle, panels }: Chart): string {
  const placed: string[] = [];
  let lineCount = 0;
  for (const panel of panels) {
    const [text, bars] = [textLines(panel), barLines(panel)];
    placed.push(
      ...placeLines(text, MARGIN, lineCount),
      ...placeLines(bars, MARGIN + TEXT_WIDTH, lineCount),
    );
    lineCount += Math.max(text.length, bars.length) + 1;
  }
  const height = HEADER_HEIGHT + (lineCount - 1) * LINE_HEIGHT;
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}">
<title>${escapeXml(title)}</title>
<style>${STYLE}</style>
<rect class="paper" x="0.5" y="0.5" width="${WIDTH - 1}" height="${height - 1}" rx="8"/>
<text x="${MARGIN}" y="30"><tspan class="title">${escapeXml(title)}</tspan><tspan class="note" dx="12">${escapeXml(subtitle)}</tspan></text>
${placed.join('\n')}
</svg>
`;
}

/** Each line is drawn at the origin. */
function placeLines(lines: readonly string[], x: number, firstLine: number): string[] {
  return lines.map(
    (line, i) =>
      `<g transform="translate(${x} ${HEADER_HEIGHT + (firstLine + i) * LINE_HEIGHT})">${line}</g>`,
  );
}

function textLines({ title, notes }: Panel): string[] {
  return [
    `<text class="title">${escapeXml(title)}</text>`,
    ...notes.map((note) => `<text class="note">${escapeXml(note)}</text>`),
  ];
}

function barLines({ bars }: Panel): string[] {
  const longestS = Math.max(...bars.flatMap(({ samplesS }) => samplesS));
  const widthOf = (seconds: number): number => Math.round((BAR_WIDTH_MAX * seconds) / longestS);
  return bars.map(({ product, detail, samplesS }) => {
    const [minS, medianS, maxS] = [Math.min(...samplesS), median(samplesS), Math.max(...samplesS)];
    const [left, right] = [LABEL_WIDTH + widthOf(minS), LABEL_WIDTH + widthOf(maxS)];
    const range = minS === maxS ? 'in every run' : `${figure(minS)}–${figure(maxS)}`;
    return [
      `<text>${escapeXml(product)} <tspan class="note">${escapeXml(detail)}</tspan></text>`,
      `<rect class="${product === 'quorate' ? 'ours' : 'peer'}" x="${LABEL_WIDTH}" y="-10" width="${widthOf(medianS)}" height="12"/>`,
      `<path class="range" d="M${left} -8v8m0 -4H${right}m0 -4v8"/>`,
      `<text x="${right + 8}">${figure(medianS)} s <tspan class="note">(${range})</tspan></text>`,
    ].join('');
  });
}

function figure(seconds: number): string {
  return seconds === 0 ? '0' : seconds.toFixed(seconds < 1 ? 2 : 1);
}

function escapeXml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}
