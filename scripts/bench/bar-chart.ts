// Draws panels of labeled bars as an SVG that is as wide as a README on GitHub. It has its own
// background, because the browser's color scheme may differ from that of the page around it.

interface Chart {
  readonly title: string;
  readonly subtitle: string;
  readonly rows: readonly (readonly [left: Panel, right: Panel])[];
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
  readonly seconds: number;
}

// In pixels.
const WIDTH = 860;
const MARGIN = 20;
const HEADER_HEIGHT = 66;
const COLUMN_WIDTH = 420;
const LABEL_WIDTH = 125;
const BAR_WIDTH_MAX = 220;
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
`;

export function barChart({ title, subtitle, rows }: Chart): string {
  const placed: string[] = [];
  let lineCount = 0;
  for (const row of rows) {
    const panels = row.map(panelLines);
    placed.push(...panels.flatMap((lines, column) => placeLines(lines, column, lineCount)));
    lineCount += Math.max(...panels.map(({ length }) => length));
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

function placeLines(lines: readonly string[], column: number, firstLine: number): string[] {
  const x = MARGIN + column * COLUMN_WIDTH;
  return lines.map(
    (line, i) =>
      `<g transform="translate(${x} ${HEADER_HEIGHT + (firstLine + i) * LINE_HEIGHT})">${line}</g>`,
  );
}

/** Each line is drawn at the origin. The last one is blank. */
function panelLines({ title, notes, bars }: Panel): string[] {
  const longestS = Math.max(...bars.map(({ seconds }) => seconds));
  return [
    `<text class="title">${escapeXml(title)}</text>`,
    ...notes.map((note) => `<text class="note" y="-2">${escapeXml(note)}</text>`),
    ...bars.map((bar) => barLine(bar, longestS)),
    '',
  ];
}

function barLine({ product, detail, seconds }: Bar, longestS: number): string {
  const width = Math.max(1, Math.round((BAR_WIDTH_MAX * seconds) / longestS));
  const value = seconds === 0 ? '0' : seconds.toFixed(seconds < 1 ? 2 : 1);
  return [
    `<text>${escapeXml(product)} <tspan class="note">${escapeXml(detail)}</tspan></text>`,
    `<rect class="${product === 'quorate' ? 'ours' : 'peer'}" x="${LABEL_WIDTH}" y="-10" width="${width}" height="12"/>`,
    `<text x="${LABEL_WIDTH + width + 6}">${value} s</text>`,
  ].join('');
}

function escapeXml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}
