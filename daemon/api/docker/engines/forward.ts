// Proxies requests for a single container, image or volume to the engine on its node, and returns
// the response to the client.
import { Readable } from 'node:stream'
import { tryParseJson } from '../../../../runtime/json.ts'
import type { Node } from '../../../../proto/index.ts'
import { variesByApiVersion, toApiVersion } from '../../../../services/docker/api-compat.ts'
import {
  forwardedHeaders,
  readResponseText,
  type EngineHttpResponse,
} from '../../../engine/http.ts'
import { type HttpResponse, ok } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { pathAt, withQuery } from './request.ts'

/** Response headers that this server sets itself. */
const OWN_HEADERS = new Set(['api-version', 'docker-experimental', 'ostype', 'server', 'date'])

/**
 * Forwards a request to a node's engine under a different path, with the same query, body and
 * protocol.
 * @throws StatusError Unavailable if the node is unreachable
 */
export async function forward(
  { engines }: Backend,
  call: DockerApiCall,
  node: Node,
  path: string,
  query = call.query,
): Promise<HttpResponse> {
  const request = {
    method: call.method,
    path: pathAt(node, call.version, withQuery(path, query)),
    headers: forwardedHeaders(call.headers),
  }
  if (call.isUpgrade) {
    const body = await call.bytes()
    const headers = { ...request.headers, upgrade: protocolOf(call) }
    const upgradeRequest = { ...request, headers, upgrade: true, body }
    return streamed(await engines.call(node.id, upgradeRequest, call.signal))
  }
  const hasBody = call.method !== 'GET' && call.method !== 'HEAD' && call.hasBody
  const body = hasBody ? Readable.from(call.source) : undefined
  const response = await engines.call(node.id, request, call.signal, body)
  if (call.method !== 'GET' || response.status !== 200 || !variesByApiVersion(path))
    return streamed(response)
  const json = tryParseJson(await readResponseText(response.output))
  return ok(toApiVersion(json, path, call.version))
}

/**
 * Returns the protocol of an upgrade. Build sessions and the BuildKit API use HTTP/2. Container
 * streams use raw bytes or WebSocket frames.
 */
export function protocolOf({ headers }: Pick<DockerApiCall, 'headers'>): string {
  const protocol = headers.upgrade?.toLowerCase()
  return protocol === 'h2c' || protocol === 'websocket' ? protocol : 'tcp'
}

export function streamed({ status, headers, output, input }: EngineHttpResponse): HttpResponse {
  const passed = Object.entries(headers).filter(([name]) => !OWN_HEADERS.has(name))
  return { status, headers: Object.fromEntries(passed), stream: output, input }
}
