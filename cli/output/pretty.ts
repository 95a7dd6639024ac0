import { sanitizeLine } from '../../runtime/text.ts'
import { scaledSize } from '../../services/format/size.ts'
import { width } from './table.ts'

/** A label with its value, or a heading with nested entries. */
export type PrettyEntry = readonly [
  label: string,
  value: string | number | readonly PrettyEntry[] | undefined,
]

/**
 * Formats entries for `inspect --pretty`. Labels are aligned, nested blocks are indented by one
 * space, and empty entries are omitted.
 */
export function pretty(entries: readonly PrettyEntry[], indent = ''): string {
  const shown = entries.filter(
    ([, value]) =>
      value !== undefined && value !== '' && !(Array.isArray(value) && value.length === 0),
  )
  const labels = shown.filter(([, value]) => !Array.isArray(value)).map(([label]) => width(label))
  const widest = Math.max(0, ...labels)
  return shown
    .map(([label, value]) =>
      Array.isArray(value)
        ? `${indent}${label}:\n${pretty(value as readonly PrettyEntry[], `${indent} `)}`
        : `${indent}${sanitizeLine(label)}:${' '.repeat(widest - width(label) + 1)}${sanitizeLine(String(value))}\n`,
    )
    .join('')
}

/** Formats a size in binary units, such as `512MiB`. */
export function bytesText(bytes: number): string {
  const { value, unit } = scaledSize(bytes, 1_024, ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'])
  return `${Number(value.toPrecision(4))}${unit}`
}

export function mapEntries(
  map: Readonly<Record<string, string>> | undefined,
): readonly PrettyEntry[] {
  return Object.entries(map ?? {})
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => [key, value] as const)
}
