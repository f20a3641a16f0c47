/**
 * Compares plain data by value. Comparing JSON would be wrong in both directions: it depends on the
 * order of the keys, and it hides the difference between NaN and null. We can't use node:util,
 * because the checkers also run in the browser.
 */
export function sameValue(a: unknown, b: unknown): boolean {
  if (!isObject(a) || !isObject(b)) return a === b;
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  const keys = Object.keys(a);
  return (
    keys.length === Object.keys(b).length &&
    keys.every((key) => key in b && sameValue(a[key], b[key]))
  );
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null;
}
