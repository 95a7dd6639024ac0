// API calls to the manager that serves the console.
import type { CallsOf, ServiceName } from '../../proto/handlers.ts'
import type {
  ComposeDeployRequest,
  ContainerLaunch,
  PastRevision,
  RecentRequests,
  ConsoleErrorResponse,
  ServiceActivity,
  StackFiles,
} from '../../proto/console.ts'
import type { DeployStackResponse, WhoAmIResponse } from '../../proto/index.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import { StatusError } from '../../runtime/errors.ts'
import { SESSION_HEADER } from '../../services/permissions/console-session.ts'
import type { NetworkFinding } from '../../services/net/doctor.ts'
import { sessionToken } from './session-token.ts'
import { addWarnings, type WarningFields } from './warnings.ts'

/** The control API. Byte fields in responses are base64 strings; see bytesOf(). */
export const control = service('Control')
/** The API for users, roles and credentials. */
export const access = service('Access')

/**
 * Maps each GET path to its response type (see daemon/api/console/site.ts and daemon/api/https).
 */
interface Responses {
  readonly '/api/day': ServiceActivity
  readonly '/api/networks/check': {
    readonly nodes: number
    readonly findings: readonly NetworkFinding[]
  }
  readonly '/api/oidc': { readonly login: string }
  readonly '/api/session': WhoAmIResponse & { readonly pass?: string }
  readonly [object: `/api/history/${string}`]: readonly PastRevision[]
  readonly [query: `/api/requests?${string}`]: RecentRequests
  readonly [stack: `/api/stack/${string}`]: StackFiles
}

export function get<P extends keyof Responses>(path: P): Promise<Responses[P]> {
  return apiRequest('GET', path)
}

export function deploy(file: ComposeDeployRequest): Promise<DeployStackResponse> {
  return apiRequest('POST', '/api/stack', file)
}

export function launchContainer(launch: ContainerLaunch): Promise<unknown> {
  return apiRequest('POST', '/api/containers', launch)
}

/**
 * Shows the warnings in the response to a change. A query's or a dry run's warnings describe its
 * result, so the caller shows them with that result.
 * @throws StatusError
 */
export async function apiRequest<T>(method: string, path: string, body?: unknown): Promise<T> {
  const response = await apiResponse(path, {
    method,
    ...(body !== undefined && {
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    }),
  })
  const payload: unknown = await response.json().catch(() => ({}))
  if (isChange(method, path, body)) addWarnings((payload ?? {}) as WarningFields)
  return payload as T
}

const QUERY_CALL = /^\/api\/call\/\w+\/(get|list|plan|explain)[A-Z]/

function isChange(method: string, path: string, body?: unknown): boolean {
  const { dryRun } = (body ?? {}) as { readonly dryRun?: boolean }
  return method !== 'GET' && !QUERY_CALL.test(path) && !dryRun
}

/** Like apiRequest(), for callers that need the headers or a stream. @throws StatusError */
export async function apiResponse(path: string, init: RequestInit = {}): Promise<Response> {
  const headers = new Headers(init.headers)
  headers.set(SESSION_HEADER, sessionToken())
  const response = await fetch(path, { ...init, headers }).catch(() => {
    throw new StatusError('Unavailable', 'the manager is not responding; try again')
  })
  if (isChange(init.method ?? 'GET', path))
    addWarnings({ warning: response.headers.get('skein-warning') })
  // The Docker API returns 304 if a container is already in the requested state.
  if (response.ok || response.status === 304) return response
  const payload = (await response.json().catch(() => ({}))) as Partial<ConsoleErrorResponse>
  const { code = 'Unknown', message = `the manager returned HTTP ${response.status}` } = payload
  throw new StatusError(code, message, { reason: payload.reason })
}

/** Encodes a string for a byte field of a request. */
export function bytes(text: string): Uint8Array {
  let binary = ''
  for (const byte of new TextEncoder().encode(text)) binary += String.fromCharCode(byte)
  return { $base64: btoa(binary) } as unknown as Uint8Array
}

/** Decodes a byte field of a response. */
export function bytesOf(data: Uint8Array): Uint8Array {
  return Uint8Array.from(atob(data as unknown as string), character => character.charCodeAt(0))
}

/** Decodes a byte field of a response as UTF-8. */
export function textOf(data: Uint8Array): string {
  return decodeUtf8(bytesOf(data))
}

function service<K extends ServiceName>(name: K): CallsOf<K> {
  const call = (method: string) => (request: unknown) =>
    apiRequest('POST', `/api/call/${name}/${method}`, request)
  return new Proxy({}, { get: (_, method) => call(String(method)) }) as CallsOf<K>
}
