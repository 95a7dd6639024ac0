// A fake for the nodes' engines. It has a container for every task in the store, allows every
// request, and records what it receives.
import { createHash } from 'node:crypto'
import type { Store } from '../../../../../manager/state/store/types.ts'
import type { Task } from '../../../../../proto/index.ts'
import { containerName } from '../../../../../services/task/task.ts'
import { BIND_OPTIONS, ENGINE_VOLUMES, FOREIGN_MARK } from './scene.ts'

export interface Received {
  readonly method: string
  /** The request path without the API version. */
  readonly path: string
  /** The query parameters, plus any form fields in the body, because engines read both. */
  readonly query: URLSearchParams
  readonly body: string
  /** The task that owns the container or exec session named in the path. */
  readonly task: Task | undefined
}

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex')
export const containerId = ({ id }: Task): string => sha256(id)
/** Every container has one exec session. */
export const execId = ({ id }: Task): string => sha256(`exec ${id}`)
export const logLine = (task: Task): string => (isForeign(task) ? FOREIGN_MARK : 'a line')
const isForeign = ({ spec }: Task): boolean =>
  spec?.container?.image.includes(FOREIGN_MARK) ?? false

export class StandInEngine {
  readonly received: Received[] = []
  hasOwnVolumes = false
  readonly #store: Store

  constructor(store: Store) {
    this.#store = store
  }

  respond(nodeId: string, method: string, target: string, body = '', type = ''): [number, string] {
    const url = new URL(target.replace(/^\/v[\d.]+/, ''), 'http://engine')
    const { searchParams: query } = url
    const path = decodeURIComponent(url.pathname)
    if (type.includes('form-urlencoded'))
      for (const [name, value] of new URLSearchParams(body)) query.set(name, value)
    const tasks = this.#store.view(tx => tx.list('task')).filter(each => each.nodeId === nodeId)
    const [, , reference = ''] = path.split('/')
    const task = tasks.find(
      each =>
        containerName(each) === reference ||
        execId(each) === reference ||
        (reference !== '' && containerId(each).startsWith(reference)),
    )
    const received = { method, path, query, body, task }
    this.received.push(received)
    const [status, json] = this.#response(received, tasks)
    if (path === '/events') return [200, tasks.map(each => `${eventOf(each)}\n`).join('')]
    return [status, JSON.stringify(json)]
  }

  #response({ method, path, task }: Received, tasks: readonly Task[]): [number, unknown] {
    const [, kind, name, action] = path.split('/')
    const missing: [number, unknown] = [404, { message: 'not found' }]
    if (path === '/containers/json') return [200, tasks.map(rowOf)]
    if (path === '/volumes') return [200, { Volumes: this.#volumes() }]
    if (path === '/system/df')
      return [200, { Volumes: this.#volumes(), Containers: tasks.map(rowOf), Images: [] }]
    if (path === '/images/json' || action === 'history' || kind === 'plugins') return [200, []]
    if (name === 'prune') return [200, {}]
    if (kind === 'volumes') {
      const volume = this.#volumes().find(({ Name }) => Name === name)
      return volume ? [method === 'DELETE' ? 204 : 200, volume] : missing
    }
    if (kind === 'images' && method === 'GET')
      return [200, { Id: `sha256:${sha256(path)}`, Config: {}, RepoTags: [], RepoDigests: [] }]
    if (kind === 'networks' && method === 'GET') return missing
    if (kind !== 'containers' && kind !== 'exec') return [200, {}]
    if (!task) return missing
    if (kind === 'exec') return [200, { ContainerID: containerId(task), output: logLine(task) }]
    if (action === 'exec') return [201, { Id: execId(task) }]
    if (action === 'json') return [200, inspected(task)]
    const isEmpty = /^(?:start|stop|restart|kill|pause|unpause|rename|)$/.test(action ?? '')
    return [isEmpty ? 204 : 200, { output: logLine(task) }]
  }

  #volumes(): { readonly Name: string }[] {
    const stored = this.#store.view(tx => tx.list('volume'))
    const own = this.hasOwnVolumes ? ENGINE_VOLUMES : []
    return [
      ...own.map(Name => ({ Name, Driver: 'local', Options: BIND_OPTIONS })),
      ...stored.map(({ spec }) => ({
        Name: spec?.annotations?.name ?? '',
        Driver: 'local',
        Options: spec?.options,
        Labels: spec?.annotations?.labels,
      })),
    ]
  }
}

const labelsOf = (task: Task): object => ({
  ...task.spec?.container?.labels,
  'io.skein.task.id': task.id,
  'io.skein.service.id': task.serviceId,
  'io.skein.service.name': task.serviceName,
})

const rowOf = (task: Task): object => ({
  Id: containerId(task),
  Names: [`/${containerName(task)}`],
  Image: task.spec?.container?.image,
  Created: 1,
  State: 'running',
  Labels: labelsOf(task),
  NetworkSettings: { Networks: {} },
})

const eventOf = (task: Task): string =>
  JSON.stringify({
    Type: 'container',
    Action: 'start',
    Actor: { ID: containerId(task), Attributes: { ...labelsOf(task), name: containerName(task) } },
    time: 1_000,
    timeNano: 1e12,
  })

function inspected(task: Task): object {
  const { container, logDriver } = task.spec ?? {}
  const mounts = (container?.mounts ?? []).map(({ source, volumeOptions }) => ({
    Source: source,
    VolumeOptions: { DriverConfig: { Options: volumeOptions } },
  }))
  return {
    ...rowOf(task),
    Name: `/${containerName(task)}`,
    State: { Running: true, Status: 'running' },
    Config: { Image: container?.image, Env: container?.env, Labels: labelsOf(task) },
    HostConfig: {
      Mounts: mounts,
      LogConfig: { Type: logDriver?.name ?? '', Config: logDriver?.options ?? {} },
    },
  }
}
