// Suggests a correction for a typo: the valid word with the smallest edit distance. If the input
// has three letters or more, a word that begins with it counts as one edit away.

/** Longer input is truncated, to bound the cost of the comparison. */
const WORD_LENGTH_MAX = 64;

/** Returns the candidate that is most like `word`, or null if none is close enough. */
export function nearest(word: string, candidates: Iterable<string>): string | null {
  const typed = word.slice(0, WORD_LENGTH_MAX);
  let best: string | null = null;
  // We allow two edits, or one for every three letters if that is more. A candidate has to beat
  // `bestDistance`, so we start one above that limit.
  let bestDistance = Math.max(2, Math.floor(typed.length / 3)) + 1;
  for (const candidate of candidates) {
    const isPrefix = typed.length >= 3 && candidate.startsWith(typed);
    const distance = isPrefix ? 1 : editDistance(typed, candidate);
    // Two edits turn `list` into `disk`, so a candidate must be more than twice as long as the
    // number of edits. For one edit, two letters are enough.
    const isPlausible = candidate.length > (distance === 1 ? 1 : 2 * distance);
    if (distance < bestDistance && isPlausible) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** The hint for an unknown word: a suggestion if we have one, followed by every valid word. */
export function didYouMean(word: string, candidates: readonly string[]): string {
  const suggestion = nearest(word, candidates);
  const knownWords = `known: ${candidates.join(', ')}`;
  return suggestion === null ? knownWords : `did you mean ${suggestion}? ${knownWords}`;
}

/**
 * Counts the insertions, deletions, substitutions and transpositions that turn `a` into `b`
 * (optimal string alignment).
 */
function editDistance(a: string, b: string): number {
  let rowBeforePrevious: number[] = [];
  let previousRow = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const isSame = a[i - 1] === b[j - 1];
      let distance = Math.min(
        (previousRow[j] ?? 0) + 1,
        (row[j - 1] ?? 0) + 1,
        (previousRow[j - 1] ?? 0) + (isSame ? 0 : 1),
      );
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) {
        distance = Math.min(distance, (rowBeforePrevious[j - 2] ?? 0) + 1);
      }
      row.push(distance);
    }
    rowBeforePrevious = previousRow;
    previousRow = row;
  }
  return previousRow[b.length] ?? 0;
}
