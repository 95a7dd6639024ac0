// Tasks of one service are nearly identical, so equal parts of decoded objects are stored only
// once. This greatly reduces memory use and garbage collection work with 100,000 tasks, and lets an
// unchanged spec be detected by comparing references.
import { NO_ITEMS } from '../../../proto/plain-parts.ts'
import { equal } from '../../../runtime/equal.ts'

/**
 * Saves memory by recursively replacing parts of `newer`, including strings, with references to
 * equal parts of `older`. There must be no other references to `newer` yet, because it is modified
 * in place to avoid the cost of copying 100,000 tasks.
 */
export function shareParts<T extends object>(older: object | undefined, newer: T): T {
  if (older === undefined) return newer
  const known = older as Readonly<Record<string, unknown>>
  const own = newer as Record<string, unknown>
  // `for … in` would convert each index of an array to a string.
  if (Array.isArray(own))
    for (let at = 0; at < own.length; at++) own[at] = shared(known[at], own[at])
  else
    for (const key in own) {
      const part = own[key]
      if (!part || part === NO_ITEMS) continue
      if (typeof part === 'string' || isStructure(part)) own[key] = shared(known[key], part)
    }
  return newer
}

function shared(candidate: unknown, part: unknown): unknown {
  if (part === candidate) return candidate
  if (!isStructure(part) || !isStructure(candidate)) return part
  return equal(candidate, part) ? candidate : shareParts(candidate, trimmed(part))
}

/**
 * Copies arrays of more than two items, because an array that grew by appending has unused
 * capacity.
 */
function trimmed(part: object): object {
  return Array.isArray(part) && part.length > 2 ? part.slice() : part
}

/** Whether the value is an object or array, other than a byte array. */
function isStructure(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !(value instanceof Uint8Array)
}
