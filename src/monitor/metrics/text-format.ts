// Builds metrics, and writes them in Prometheus's text format. A *sample* is one value with its
// labels. A *family* is one metric: its name, type, help text and samples.

import type { Histogram } from '../../base/histogram.ts';

export const METRICS_CONTENT_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

export type Sample = readonly [
  labels: Readonly<Record<string, string>>,
  value: number,
  nameSuffix?: string,
];

export interface Family {
  readonly name: string;
  readonly type: 'gauge' | 'counter' | 'histogram';
  readonly help: string;
  readonly samples: readonly Sample[];
}

/** A metric's current samples, or one value without labels, or undefined to omit the metric. */
type Reading = readonly Sample[] | number | boolean | undefined;

export function gauge(name: string, help: string, reading: Reading): Family {
  return { name, type: 'gauge', help, samples: toSamples(reading) };
}

export function counter(name: `${string}_total`, help: string, reading: Reading): Family {
  return { name, type: 'counter', help, samples: toSamples(reading) };
}

export function histogram(
  name: string,
  help: string,
  { buckets, count, sum }: Omit<Histogram, 'observe'>,
): Family {
  const samples: Sample[] = [
    ...buckets.map((bucket): Sample => [{ le: `${bucket.upperBound}` }, bucket.count, '_bucket']),
    [{ le: '+Inf' }, count, '_bucket'],
    [{}, sum, '_sum'],
    [{}, count, '_count'],
  ];
  return { name, type: 'histogram', help, samples };
}

/** Returns the family's lines, or an empty string if it has no samples. */
export function formatFamily({ name, type, help, samples }: Family): string {
  if (samples.length === 0) return '';
  const lines = samples.map(([labels, value, suffix = '']) => {
    const pairs = Object.entries(labels).map(([key, label]) => `${key}="${escapeLabel(label)}"`);
    const labelText = pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
    return `${name}${suffix}${labelText} ${formatNumber(value)}\n`;
  });
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join('')}`;
}

function toSamples(reading: Reading): readonly Sample[] {
  if (reading === undefined) return [];
  return typeof reading === 'object' ? reading : [[{}, Number(reading)]];
}

/** Escapes backslashes, quotes and newlines in a label's value, as the text format requires. */
function escapeLabel(label: string): string {
  return label.replace(/[\\"\n]/g, (character) => (character === '\n' ? '\\n' : `\\${character}`));
}

function formatNumber(value: number): string {
  if (Number.isFinite(value)) return String(value);
  if (Number.isNaN(value)) return 'NaN';
  return value > 0 ? '+Inf' : '-Inf';
}
