import { scaledSize } from '../../services/format/size.ts'
import { imageText } from '../../services/format/image.ts'

const UNITS = ['B', 'kB', 'MB', 'GB', 'TB', 'PB']

/** Formats a size such as `512 MB`, in powers of 1,000 or, for memory, 1,024. */
export function size(bytes: number, step: 1_000 | 1_024 = 1_000): string {
  const { value, unit } = scaledSize(bytes, step, UNITS)
  return `${value >= 100 || unit === 'B' ? Math.round(value) : Number(value.toPrecision(2))} ${unit}`
}

const NUMBER = new Intl.NumberFormat('en')

/** Formats a count with its noun, e.g. `1 task` or `3 tasks`. */
export function count(number: number, noun: string, plural = `${noun}s`): string {
  return `${NUMBER.format(number)} ${number === 1 ? noun : plural}`
}

/**
 * Strips the digest from an image reference. If the image has no tag, the digest is shortened
 * instead.
 */
export function shortImage(image: string): string {
  return imageText(image).replace(/(@sha256:.{12}).*/, '$1')
}
