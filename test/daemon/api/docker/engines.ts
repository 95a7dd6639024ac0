// Sets up the Docker API with fake engines that map each request to a response. The test acts as
// the agents.
import { addAbortSignal, Duplex, Readable } from 'node:stream'
import type { Test } from 'tap'
import type { EngineCalls } from '../../../../daemon/engine/calls.ts'
import type { EngineHttpRequest } from '../../../../daemon/engine/http.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeState, TaskState, v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import type { HostFiles } from '../../../../runtime/host-files.ts'
import { aNode } from '../../../manager/api/fixture.ts'
import { type DockerApi, dockerApi } from './fixture.ts'

export const ID = 'c0ffee'.padEnd(64, '0')

export interface FakeEngineResponse {
  readonly status?: number
  readonly json?: unknown
  /** A raw response body, sent instead of `json`. */
  readonly text?: string
  /** If true, the engine accepts an upgrade and echoes its input. */
  readonly echo?: boolean
}
/** A fake engine. Returns the response to a request, or undefined for 404. */
export type Engine = (line: string, body: string) => FakeEngineResponse | undefined

/**
 * Starts the API with engines on m1 and w1, and a fake agent that immediately creates every
 * container on w1.
 */
export async function rig(
  t: Test,
  engines: Readonly<Record<string, Engine>>,
  isServed = (): boolean => true,
  hostFiles: Partial<HostFiles> = {},
) {
  const asked: string[] = []
  const calls: EngineCalls = {
    async call(nodeId, request: EngineHttpRequest, signal, body) {
      signal.throwIfAborted()
      const engine = engines[nodeId]
      if (!engine) throw new StatusError('Unavailable', `node ${nodeId} is not connected`)
      const line = `${request.method} ${request.path.replace(/^\/v[\d.]+/, '')}`
      asked.push(`${nodeId} ${line}`)
      const text = request.body ? Buffer.from(request.body) : body ? await whole(body) : ''
      const {
        status = 200,
        json,
        text: plain = json === undefined ? '' : JSON.stringify(json),
        echo,
      } = engine(line, text.toString()) ?? {
        status: 404,
        json: { message: `No such thing: ${line}` },
      }
      if (echo) {
        const stream = addAbortSignal(signal, upperCase())
        return { status: 101, headers: {}, output: stream, input: stream }
      }
      const headers = { 'content-type': 'application/json' }
      return { status, headers, output: Readable.from([Buffer.from(plain)]) }
    },
  }
  const api = await dockerApi(t, { engines: calls, isServed, hostFiles })
  await api.store.update(tx => {
    tx.create('node', aNode('w1'))
    tx.create('node', aNode('w2', { state: NodeState.DOWN }))
  })
  api.store.watch(({ changes }) => {
    for (const change of changes)
      if (change.kind === 'task' && !change.before && change.after) void runs(api, change.after.id)
  })
  return { ...api, asked, calls }
}

async function runs({ store }: Pick<DockerApi, 'store'>, id: string): Promise<void> {
  await store.update(tx => {
    const task = tx.get('task', id)
    if (!task?.status || task.containerWorkloadId === '') return
    const container = make(v1.ContainerStatus, { containerId: ID, state: 'created' })
    const status = { ...task.status, state: TaskState.RUNNING, container }
    tx.update('task', { ...task, nodeId: 'w1', status })
  })
}

async function whole(body: Readable): Promise<Buffer> {
  const chunks: Buffer[] = []
  for await (const chunk of body) chunks.push(chunk as Buffer)
  return Buffer.concat(chunks)
}

function upperCase(): Duplex {
  return new Duplex({
    read() {},
    write(chunk: Buffer, _encoding, done) {
      this.push(chunk.toString().toUpperCase())
      done()
    },
    final(done) {
      this.push(null)
      done()
    },
  })
}

export const image = (line: string): FakeEngineResponse | undefined =>
  line === 'GET /images/redis:5/json' ? { json: { Id: 'sha256:1', RepoDigests: [] } } : undefined
export const BODY = { Image: 'redis:5', HostConfig: { NetworkMode: 'default' } }
