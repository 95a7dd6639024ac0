// Parses a request once, according to its declared schema. Authorization and the route handler use
// the same parsed request, and the engine receives it re-serialized in an unambiguous form.
import { isObject } from '../../../runtime/json.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { canonical } from '../../../services/permissions/docker-field.ts'
import {
  DOCKER_REQUESTS,
  type DockerRequest,
} from '../../../services/permissions/docker-requests.ts'
import { parseForm } from '../http/request-values.ts'
import { type DockerApiCall, isTrue, parseRequestJson } from './call.ts'
import type { DockerRoute } from './router.ts'

/**
 * Go servers read parameters from bodies of these content types, and those parameters take
 * precedence over the query string.
 */
const FORM = /^\s*application\/x-www-form-urlencoded\b/i
const MULTIPART = /^\s*multipart\//i

export const requestOf = ({
  method,
  path,
}: Omit<DockerRoute, 'handle'>): DockerRequest | undefined => DOCKER_REQUESTS[`${method} ${path}`]

/**
 * Returns a normalized request, in which each declared parameter and field appears once, with
 * Docker's canonical spelling. Undeclared parameters and fields are preserved. A request that is
 * already parsed or has no schema is returned unchanged.
 * @throws StatusError InvalidArgument for invalid JSON, NotFound for an invalid image name
 */
export async function parseCall(
  route: Omit<DockerRoute, 'handle'>,
  call: DockerApiCall,
): Promise<DockerApiCall> {
  const request = requestOf(route)
  if (!request || call.parsed) return call
  const parsed = await withParsedBody(request, call)
  const query = canonicalQuery(request, parsed.query)
  const { Image: image } = isObject(parsed.parsed?.body) ? parsed.parsed.body : {}
  if (route.path === '/containers/create' && typeof image === 'string') requireImageName(image)
  if (/\/(?:images|distribution)\/|^\/commit$/.test(route.path))
    for (const name of [call.id, ...['names', 'repo', 'tag'].flatMap(key => query.getAll(key))])
      requireImageName(name)
  return parsed.with({ query })
}

async function withParsedBody(
  { body: field }: DockerRequest,
  call: DockerApiCall,
): Promise<DockerApiCall> {
  const type = call.headers['content-type'] ?? ''
  const retyped = (other: string): DockerApiCall =>
    FORM.test(type) || MULTIPART.test(type)
      ? call.with({ headers: { ...call.headers, 'content-type': other } })
      : call
  if (typeof field === 'function' && field(call.query))
    return retyped('application/x-tar').with({ parsed: { body: undefined } })
  if (typeof field === 'object') {
    const text = call.hasBody ? await call.bodyText() : ''
    const body = text.trim() === '' ? undefined : canonical(field, parseRequestJson(text))
    return retyped('application/json').withJson(body)
  }
  if (!FORM.test(type) || call.method !== 'POST')
    return call.withJson(undefined).with({ body: discardedBody(call) })
  const form = parseForm(await call.bodyText())
  return call.withJson(undefined).with({ query: new URLSearchParams([...form, ...call.query]) })
}

/** The body of an upgrade request must be consumed, or it would become the stream's input. */
async function* discardedBody(call: DockerApiCall): AsyncGenerator<Uint8Array, void, undefined> {
  await call.bytes()
  yield* []
}

function canonicalQuery(
  { query: declared }: DockerRequest,
  given: URLSearchParams,
): URLSearchParams {
  const query = new URLSearchParams()
  const seen = new Set<string>()
  for (const [name, value] of given) {
    const kind = Object.hasOwn(declared, name) ? declared[name]?.kind : 'list'
    if (kind !== 'list' && seen.has(name)) continue
    seen.add(name)
    const isUnusual = kind === 'flag' && !/^(?:|0|1|true|false)$/.test(value)
    query.append(name, isUnusual ? String(Number(isTrue(value))) : value)
  }
  return query
}

/**
 * Image names contain slashes, so they are inserted into URL paths unescaped. A `?` or percent
 * escape would make the engine route the request differently.
 */
function requireImageName(name: string): void {
  if (/[?%]/.test(name)) throw new StatusError('NotFound', `No such image: ${name.slice(0, 200)}`)
}
