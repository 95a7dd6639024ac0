const UNITS = ['B', 'kB', 'MB', 'GB', 'TB', 'PB', 'EB', 'ZB', 'YB']

/**
 * Formats a size in powers of 1000 with four significant digits, as Docker does for images:
 * `1.234MB` (go-units HumanSize).
 */
export function humanSize(bytes: number): string {
  const { value, unit } = scaledSize(bytes, 1_000, UNITS)
  return `${fourDigits(value)}${unit}`
}

/** Expresses a size in the largest unit that it reaches. Each unit is `step` times the last. */
export function scaledSize(
  bytes: number,
  step: number,
  units: readonly string[],
): { readonly value: number; readonly unit: string } {
  let [value, at] = [bytes, 0]
  for (; value >= step && at < units.length - 1; at++) value /= step
  return { value, unit: units[at] ?? '' }
}

/** Formats a number like Go's `%.4g`. */
function fourDigits(value: number): string {
  if (value === 0) return '0'
  const rounded = Number(value.toPrecision(4))
  if (Math.abs(rounded) < 10_000) return String(rounded)
  return rounded.toExponential().replace(/e\+(\d)$/, 'e+0$1')
}
