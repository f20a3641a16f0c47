// Prints a figure that has nothing to be compared with.

export function say(name: string, value: number, unit: string): void {
  process.stdout.write(`${name.padEnd(72)}${rounded(value)} ${unit}\n`);
}

/** Three significant digits, which is more than any of our measurements can claim. */
export function rounded(value: number): string {
  return String(Number(value.toPrecision(3)));
}
