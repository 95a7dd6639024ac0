import { addTo } from '../runtime/collections.ts'
import { DockerFilters } from '../services/docker/filters.ts'
import { usage } from './failure.ts'

/** A commander option parser that collects the values of a repeatable flag. */
export function collect(value: string, before: readonly string[] | undefined): readonly string[] {
  return [...(before ?? []), value]
}

/**
 * Parses `--filter` flags.
 * @throws Failure (usage) if a filter has no `=` or uses a key that the command does not support
 */
export function parseFilters(
  flags: readonly string[] = [],
  keys: readonly string[],
): DockerFilters {
  const filters = new Map<string, string[]>()
  for (const flag of flags) {
    const split = flag.indexOf('=')
    if (split < 0) throw usage(`invalid filter "${flag}": expected key=value`)
    const key = flag.slice(0, split).trim().toLowerCase()
    if (!keys.includes(key)) {
      throw usage(`invalid filter "${key}"`, `supported filters: ${keys.join(', ')}`)
    }
    addTo(filters, key, flag.slice(split + 1).trim())
  }
  return new DockerFilters(filters)
}

/**
 * Rejects a filter value that is not one of the valid values for its key.
 * @throws Failure (usage) that lists the valid values
 */
export function requireValidValues(
  filters: DockerFilters,
  key: string,
  known: readonly string[],
): void {
  for (const value of filters.of(key)) {
    if (known.includes(value.toLowerCase())) continue
    throw usage(`invalid filter "${key}=${value}"`, `valid values for ${key}: ${known.join(', ')}`)
  }
}

/**
 * Whether `text` starts with one of the filter values, ignoring case. True if there is no filter
 * for the key.
 */
export function matchPrefix(filters: DockerFilters, key: string, text: string): boolean {
  return filters.any(key, wanted => text.toLowerCase().startsWith(wanted.toLowerCase()))
}

/**
 * Whether `text` equals one of the filter values, ignoring case. True if there is no filter for the
 * key.
 */
export function matchExact(filters: DockerFilters, key: string, text: string): boolean {
  return filters.any(key, wanted => text.toLowerCase() === wanted.toLowerCase())
}
