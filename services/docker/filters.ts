import { StatusError } from '../../runtime/errors.ts'
import { isObject, tryParseJson } from '../../runtime/json.ts'
import { HIDDEN } from '../permissions/field.ts'

/**
 * The `filters` parameter of a list request. An object matches if, for every key, at least one of
 * that key's values matches.
 */
export class DockerFilters {
  readonly #values: ReadonlyMap<string, readonly string[]>

  constructor(values: ReadonlyMap<string, readonly string[]> = new Map()) {
    this.#values = values
  }

  has(key: string): boolean {
    return this.of(key).length > 0
  }

  of(key: string): readonly string[] {
    return this.#values.get(key) ?? []
  }

  /** Whether any value of `key` passes `test`. Returns true if the key has no values. */
  any(key: string, test: (value: string) => boolean): boolean {
    const values = this.of(key)
    return values.length === 0 || values.some(test)
  }

  exact(key: string, ...texts: readonly string[]): boolean {
    return this.any(key, value => texts.includes(value))
  }

  part(key: string, text: string): boolean {
    return this.any(key, value => text.includes(value))
  }

  prefix(key: string, ...texts: readonly string[]): boolean {
    return this.any(key, value => texts.some(text => text.startsWith(value)))
  }

  /**
   * Matches label filters of the form `key` or `key=value`. All given labels must match. An empty
   * value matches any value (moby filterMatchLabels).
   */
  labels(key: string, labels: Readonly<Record<string, string>> = {}): boolean {
    return this.of(key).every(wanted => {
      const [name = '', ...rest] = wanted.split('=')
      if (!Object.hasOwn(labels, name)) return false
      const value = rest.join('=')
      // A mismatch would make `prune --filter label!=…` remove what it should keep.
      if (value !== '' && labels[name] === HIDDEN)
        throw new StatusError(
          'PermissionDenied',
          `permission denied: filtering by the value of label ${name} requires the "secrets" permission; filter by the label's name alone`,
        )
      return value === '' || labels[name] === value
    })
  }

  /**
   * Like exact(), but for a key that accepts only the given values.
   * @throws StatusError InvalidArgument for any other value
   */
  word(key: string, words: readonly string[], text: string): boolean {
    const other = this.of(key).find(value => !words.includes(value))
    if (other !== undefined) throw invalid(`${key}=${other}`)
    return this.exact(key, text)
  }

  /**
   * Reads a boolean filter in the formats that Docker clients send.
   * @throws StatusError InvalidArgument
   */
  booleanValue(key: string): boolean | undefined {
    const values = this.of(key)
    if (values.length === 0) return undefined
    const truths = values.map(value => {
      if (/^(?:1|true)$/i.test(value)) return true
      if (/^(?:0|false)$/i.test(value)) return false
      throw invalid(`${key}=${value}`)
    })
    return truths[0]
  }
}

/**
 * Parses ports in the `docker ps` filter syntax: `80`, `80/udp`, `8000-8010/tcp`.
 * @throws StatusError InvalidArgument
 */
export function portsOf(
  filters: DockerFilters,
  key: string,
): (port: number | undefined, protocol: string) => boolean {
  const ranges = filters.of(key).map(value => {
    const [, first, last = first, protocol = 'tcp'] =
      /^(\d{1,5})(?:-(\d{1,5}))?(?:\/(tcp|udp|sctp))?$/i.exec(value) ?? []
    if (first === undefined) throw invalid(`${key}=${value}`)
    return { first: Number(first), last: Number(last), protocol: protocol.toLowerCase() }
  })
  return (port, protocol) =>
    port !== undefined &&
    ranges.some(range => port >= range.first && port <= range.last && protocol === range.protocol)
}

const MAX_VALUES = 10_000

/**
 * Parses the `filters` query parameter: `{"name":{"web":true}}` as the Go client sends it, or
 * `{"name":["web"]}`.
 * @param known the keys that this list supports
 * @throws StatusError InvalidArgument that identifies the key
 */
export function parseFilters(text: string, known: readonly string[]): DockerFilters {
  if (text === '') return new DockerFilters()
  const parsed = tryParseJson(text)
  if (parsed === undefined) throw new StatusError('InvalidArgument', 'invalid filters: not JSON')
  if (!isObject(parsed)) throw new StatusError('InvalidArgument', 'invalid filters: not an object')
  const values = new Map<string, readonly string[]>()
  for (const [key, given] of Object.entries(parsed)) {
    if (!known.includes(key)) throw invalid(key)
    const list = valuesOf(key, given)
    if (list.length > MAX_VALUES)
      throw new StatusError(
        'InvalidArgument',
        `invalid filters: too many values for ${key} (limit ${MAX_VALUES})`,
      )
    values.set(key, list)
  }
  return new DockerFilters(values)
}

/**
 * Returns the values of one filter. If the filter is given as a map, the map's keys are the values
 * and its booleans are ignored.
 */
function valuesOf(key: string, given: unknown): readonly string[] {
  if (isObject(given)) return Object.keys(given)
  if (Array.isArray(given) && given.every(value => typeof value === 'string')) return given
  throw invalid(key)
}

function invalid(what: string): StatusError {
  return new StatusError('InvalidArgument', `Invalid filter '${what.slice(0, 100)}'`)
}
