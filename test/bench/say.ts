// Prints one figure of a benchmark.

export function say(name: string, value: number, unit: string): void {
  process.stdout.write(`${name.padEnd(72)}${Number(value.toPrecision(3))} ${unit}\n`);
}
