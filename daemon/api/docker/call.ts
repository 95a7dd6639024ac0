import type { IncomingHttpHeaders } from 'node:http'
import type { StandaloneContainer, Task } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { readBody } from '../../../runtime/read-body.ts'
import { type DockerFilters, parseFilters } from '../../../services/docker/filters.ts'
import { type BodyReader, MAX_BODY_BYTES } from '../http/request-body.ts'
import { requireBoundedJson } from '../http/request-values.ts'
import { splitTarget } from '../http/router.ts'
import type { CheckCall } from './images/grpc-proxy.ts'

interface DockerApiCallInit {
  readonly method: string
  readonly version: string
  readonly path: string
  readonly params: readonly string[]
  readonly query: URLSearchParams
  readonly headers: IncomingHttpHeaders
  readonly signal: AbortSignal
  readonly body: AsyncIterable<Uint8Array>
  readonly isUpgrade?: boolean
  /**
   * Reads the body. The default reader only limits the size, which is enough for a body that is
   * already in memory.
   */
  readonly reader?: BodyReader
  /** Closes the client's connection, which aborts `signal`. */
  readonly disconnect?: () => void
  readonly parsed?: ParsedBody
  readonly scope?: CallScope
}

/**
 * Restrictions that authorization placed on a user's request. Requests on the local sockets are
 * unrestricted.
 */
export interface CallScope {
  /** Whether unknown request fields are rejected. */
  readonly rejectsUnknown?: boolean
  /**
   * Whether to report a container as "not found" if it is not among the containers that the
   * managers return to this caller.
   */
  readonly hidesForeign?: boolean
  /** Authorizes each call on a BuildKit connection. */
  readonly checkBuildKit?: CheckCall
  /** Limits a prune to the containers of these tasks. By default, any container may be pruned. */
  readonly prunableTasks?: readonly Task[]
  /** The names of the volumes that a prune may remove. Default: every volume. */
  readonly prunableVolumes?: ReadonlySet<string>
  /**
   * The container for which the request was authorized. The route does not resolve `reference`
   * again.
   */
  readonly container?: {
    readonly reference: string
    readonly container: StandaloneContainer | null
    readonly task: Task | null
  }
}

interface ParsedBody {
  /** The JSON body; undefined when the request has none. */
  readonly body: unknown
}

/** A Docker API request, as passed to a route handler. */
export class DockerApiCall {
  readonly method: string
  /** The API version from the path, such as `1.41`. */
  readonly version: string
  /** The path without version and query, still percent-encoded. */
  readonly path: string
  /** The decoded values of the `{…}` placeholders in the route's path, in order. */
  readonly params: readonly string[]
  readonly query: URLSearchParams
  readonly headers: IncomingHttpHeaders
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal
  /** The body as a stream. */
  readonly source: AsyncIterable<Uint8Array>
  /** Whether the client requested a connection upgrade, in which case raw bytes follow the body. */
  readonly isUpgrade: boolean
  /** The parsed body, set by parseCall(). */
  readonly parsed: ParsedBody | undefined
  readonly scope: CallScope
  readonly #given: DockerApiCallInit

  constructor(given: DockerApiCallInit) {
    this.#given = given
    this.method = given.method
    this.version = given.version
    this.path = given.path
    this.params = given.params
    this.query = given.query
    this.headers = given.headers
    this.signal = given.signal
    this.source = given.body
    this.isUpgrade = given.isUpgrade ?? false
    this.parsed = given.parsed
    this.scope = given.scope ?? {}
  }

  with(change: Partial<DockerApiCallInit>): DockerApiCall {
    return new DockerApiCall({ ...this.#given, ...change })
  }

  /** Closes the client's connection, even if the client is not reading. */
  disconnect(): void {
    this.#given.disconnect?.()
  }

  /**
   * Returns a copy of the request with `json` as its body, or with no body if `json` is undefined.
   */
  withJson(json: unknown): DockerApiCall {
    const bytes = Buffer.from(JSON.stringify(json) ?? '')
    const { 'transfer-encoding': _, ...rest } = this.headers
    const headers = { ...rest, 'content-length': String(bytes.length) }
    return this.with({ headers, body: bodyOf(bytes), parsed: { body: json } })
  }

  /** The value of the first `{…}` placeholder in the path. */
  get id(): string {
    return this.params[0] ?? ''
  }

  /** The base64 registry credentials from X-Registry-Auth, or '' if there are none. */
  get registryAuth(): string {
    return String(this.headers['x-registry-auth'] ?? '')
  }

  /** Returns a query parameter, or '' if it is absent. */
  text(name: string): string {
    return this.query.get(name) ?? ''
  }

  /** Parses a boolean query parameter leniently, as most Docker endpoints do. */
  flag(name: string): boolean {
    return isTrue(this.text(name))
  }

  /**
   * Parses a boolean query parameter like Go's strconv.ParseBool.
   * @throws StatusError InvalidArgument
   */
  strictFlag(name: string): boolean {
    const text = this.text(name)
    if (text === '' || /^(?:0|f|F|FALSE|false|False)$/.test(text)) return false
    if (/^(?:1|t|T|TRUE|true|True)$/.test(text)) return true
    throw new StatusError(
      'InvalidArgument',
      `invalid value for ${name}: strconv.ParseBool: parsing ${quoted(text)}: invalid syntax`,
    )
  }

  /**
   * Returns the object version that an update is based on.
   * @throws StatusError InvalidArgument with Docker's error message
   */
  specVersion(kind: string): number {
    const text = this.text('version')
    const version = Number(text)
    if (!/^\d{1,16}$/.test(text) || !Number.isSafeInteger(version)) {
      throw new StatusError(
        'InvalidArgument',
        `invalid ${kind} version '${text.slice(0, 40)}': strconv.ParseUint: parsing ${quoted(text)}: invalid syntax`,
      )
    }
    // The control API treats version 0 as "any version". No object has that version, so reject it
    // as stale.
    if (version === 0) throw outOfSequence(kind)
    return version
  }

  /** @throws StatusError InvalidArgument if a filter key is not in `known` */
  filters(known: readonly string[]): DockerFilters {
    return parseFilters(this.text('filters'), known)
  }

  /**
   * Parses a query parameter given as fractional Unix seconds or an ISO date. Returns milliseconds,
   * or undefined if the parameter is absent.
   * @throws StatusError InvalidArgument
   */
  time(name: string): number | undefined {
    const text = this.text(name)
    if (text === '') return undefined
    const seconds = Number(text)
    if (/^-?\d{1,12}(?:\.\d{1,9})?$/.test(text)) return Math.round(seconds * 1_000)
    const parsed = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : Number.NaN
    if (!Number.isNaN(parsed)) return parsed
    throw new StatusError('InvalidArgument', `invalid value for ${name}: ${quoted(text)}`)
  }

  /**
   * Parses the body.
   * @throws StatusError InvalidArgument if it is not JSON, ResourceExhausted if it exceeds
   * MAX_BODY_BYTES
   */
  async json(): Promise<unknown> {
    const text = await this.bodyText()
    if (text.trim() === '')
      throw new StatusError('InvalidArgument', 'got EOF while reading request body')
    const type = (this.headers['content-type'] ?? '').split(';')[0]?.trim().toLowerCase() ?? ''
    if (!['', 'application/json', 'application/x-www-form-urlencoded'].includes(type)) {
      throw new StatusError(
        'InvalidArgument',
        `unsupported Content-Type header (${type.slice(0, 80)}): must be 'application/json'`,
      )
    }
    return this.parsed ? this.parsed.body : parseRequestJson(text)
  }

  /**
   * Converts the request body using a reader function from services/docker. The reader reports any
   * fields that it ignores.
   * @throws StatusError PermissionDenied if a field was ignored and the call's authorization scope
   * rejects unknown fields
   */
  async read<T>(reader: (body: unknown, unread: string[]) => T, unread: string[] = []): Promise<T> {
    const result = reader(await this.json(), unread)
    const [name] = unread
    if (name === undefined || !this.scope.rejectsUnknown) return result
    throw new StatusError(
      'PermissionDenied',
      `permission denied: unknown field ${name.slice(0, 200)} requires the "host" permission; remove the field`,
    )
  }

  /** Whether the request has a body. */
  get hasBody(): boolean {
    const length = this.headers['content-length']
    return length === undefined ? this.headers['transfer-encoding'] !== undefined : length !== '0'
  }

  async bodyText(): Promise<string> {
    return (await this.bytes()).toString('utf8')
  }

  /** Reads the whole body. @throws StatusError ResourceExhausted if it exceeds MAX_BODY_BYTES */
  bytes(): Promise<Buffer> {
    const length = Number(this.headers['content-length'] ?? (this.hasBody ? MAX_BODY_BYTES : 0))
    const { reader } = this.#given
    return reader
      ? reader(this.source, Math.min(length, MAX_BODY_BYTES))
      : readBody(this.source, MAX_BODY_BYTES)
  }
}

/**
 * Builds a request that the daemon sends to its own routes, as a Docker client would.
 * @param target the path and query string
 */
export function internalCall(
  given: Pick<DockerApiCallInit, 'disconnect' | 'isUpgrade' | 'method' | 'signal' | 'version'>,
  target: string,
  json?: object,
): DockerApiCall {
  const bytes = Buffer.from(JSON.stringify(json) ?? '')
  const headers = {
    'content-length': String(bytes.length),
    ...(json && { 'content-type': 'application/json' }),
    ...(given.isUpgrade && { connection: 'Upgrade', upgrade: 'tcp' }),
  }
  return new DockerApiCall({
    ...given,
    ...splitTarget(target),
    params: [],
    headers,
    body: bodyOf(bytes),
  })
}

/** Creates a request body that can be read more than once. */
function bodyOf(bytes: Uint8Array): AsyncIterable<Uint8Array> {
  return {
    async *[Symbol.asyncIterator]() {
      if (bytes.length > 0) yield bytes
    },
  }
}

/**
 * Creates the error for a stale version. Docker clients recognize it by the phrase "update out of
 * sequence".
 */
export function outOfSequence(kind: string): StatusError {
  return new StatusError(
    'Aborted',
    `update out of sequence: the ${kind} was modified after it was read; fetch the latest version and try again`,
  )
}

/**
 * Parses a boolean as Docker does (moby httputils.BoolValue). The values '', '0', 'no', 'false' and
 * 'none' are false.
 */
export const isTrue = (text: string): boolean => !/^(?:|0|no|false|none)$/i.test(text.trim())

/** @throws StatusError InvalidArgument */
export function parseJson(text: string, reviver?: Parameters<typeof JSON.parse>[1]): unknown {
  try {
    return JSON.parse(text, reviver) as unknown
  } catch (cause) {
    throw new StatusError('InvalidArgument', 'invalid JSON: the body cannot be parsed', { cause })
  }
}

/** @throws StatusError InvalidArgument, or ResourceExhausted if the body has too many values */
export function parseRequestJson(
  text: string,
  reviver?: Parameters<typeof JSON.parse>[1],
): unknown {
  requireBoundedJson(text)
  return parseJson(text, reviver)
}

const quoted = (text: string): string => JSON.stringify(text.slice(0, 40))
