// Suggests corrections for typing errors: the known word with the smallest edit distance, if it is close enough.

/** Longer words are not compared, to bound the cost. */
const LENGTH_MAX = 64;

/** Returns null if no known word is close enough. */
export function nearest(word: string, known: Iterable<string>): string | null {
  const typed = word.slice(0, LENGTH_MAX);
  let best: string | null = null;
  // A third of the letters may differ, or two, but not two of four: `list` does not mean `disk`.
  let bestDistance = Math.max(2, Math.floor(typed.length / 3)) + 1;
  for (const word of known) {
    const distance = typed.length >= 3 && word.startsWith(typed) ? 1 : editDistance(typed, word);
    if (distance < bestDistance && (distance === 1 ? 1 : 2 * distance) < word.length) {
      best = word;
      bestDistance = distance;
    }
  }
  return best;
}

/** The end of an error message about an unknown word: the suggestion, and all valid words. */
export function didYouMean(word: string, known: readonly string[]): string {
  const close = nearest(word, known);
  const all = `known: ${known.join(', ')}`;
  return close === null ? all : `did you mean ${close}? ${all}`;
}

/** The optimal string alignment distance: insertions, deletions, substitutions and transpositions. */
function editDistance(a: string, b: string): number {
  let beforeLast: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1];
      let least = Math.min(
        (last[j] ?? 0) + 1,
        (row[j - 1] ?? 0) + 1,
        (last[j - 1] ?? 0) + (same ? 0 : 1),
      );
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1])
        least = Math.min(least, (beforeLast[j - 2] ?? 0) + 1);
      row.push(least);
    }
    beforeLast = last;
    last = row;
  }
  return last[b.length] ?? 0;
}
