// Implements `docker pull` for a cluster. Every node that is up, or each node named by a `node`
// query parameter, pulls the image and reports its progress.
import type { Node } from '../../../../proto/index.ts'
import { StatusError, toStatusError } from '../../../../runtime/errors.ts'
import { textLines } from '../../../../runtime/text-lines.ts'
import { type ProgressLine, errorOf } from '../../../../services/docker/images/progress.ts'
import type { PullLine } from '../../../../services/docker/images/pull-progress.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { forwardedHeaders, withoutBody } from '../../../engine/http.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { pathAt, errorOfResponse } from '../engines/request.ts'
import { mergeStreams } from '../system/merge-streams.ts'
import { selectedNodes } from './nodes.ts'

/**
 * Pulls an image on all nodes concurrently. Each layer's progress line is prefixed with the node's
 * name. The pull fails only if it fails on every node. That failure is reported as an error
 * response if no output has been sent yet, and otherwise as the last line of output. If only some
 * nodes fail, their errors are reported as status lines.
 * @throws StatusError with the engines' error if they reject the image
 */
export async function pullEverywhere(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const stream = lines(backend, call, await selectedNodes(backend, call))
  const first = await stream.next()
  return { status: 200, type: 'application/json', stream: resumed(first, stream) }
}

async function* resumed<T>(
  first: IteratorResult<T, void>,
  rest: AsyncGenerator<T, void, undefined>,
): AsyncGenerator<T, void, undefined> {
  if (first.done !== true) yield first.value
  yield* rest
}

async function* lines(
  backend: Backend,
  call: DockerApiCall,
  nodes: readonly Node[],
): AsyncGenerator<Uint8Array, void, undefined> {
  const failures: { readonly node: string; readonly error: StatusError }[] = []
  async function* progressOf(node: Node): AsyncGenerator<PullLine, void, undefined> {
    try {
      yield* pullOn(backend, call, node)
    } catch (error) {
      failures.push({ node: nodeName(node), error: toStatusError(error) })
    }
  }
  let isBegun = false
  for await (const line of mergeStreams(nodes.map(progressOf), call.signal)) {
    isBegun = true
    yield jsonLine(line)
  }
  const [failure] = failures
  if (failure === undefined || failures.length < nodes.length) {
    for (const {
      node,
      error: { message },
    } of failures)
      yield jsonLine({ status: `failed to pull on ${node}: ${message}`, node, failure: message })
    return
  }
  const reasons = failures.map(({ node, error }) => `${node}: ${error.message}`)
  const message = nodes.length > 1 ? reasons.join('; ') : failure.error.message
  if (!isBegun) throw new StatusError(failure.error.code, message, { cause: failure.error })
  yield jsonLine({ errorDetail: { message }, error: message })
}

async function* pullOn(
  { engines }: Backend,
  call: DockerApiCall,
  node: Node,
): AsyncGenerator<PullLine, void, undefined> {
  const query = new URLSearchParams(call.query)
  query.delete('node')
  const path = `${pathAt(node, call.version, '/images/create')}?${query.toString()}`
  const request = { method: 'POST', path, headers: withoutBody(forwardedHeaders(call.headers)) }
  const { status, output } = await engines.call(node.id, request, call.signal)
  for await (const text of textLines(output)) {
    const line = JSON.parse(text) as ProgressLine
    if (status !== 200) throw errorOfResponse({ status, json: line })
    const failure = errorOf(line)
    if (failure !== undefined) throw new StatusError('Unknown', failure)
    const name = nodeName(node)
    yield { ...line, ...(line.id !== undefined && { id: `${name}: ${line.id}` }), node: name }
  }
}

const jsonLine = (line: PullLine): Uint8Array => Buffer.from(`${JSON.stringify(line)}\r\n`)
