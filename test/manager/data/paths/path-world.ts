// A simulated cluster in which each node has its own disk, with helpers to deploy a Compose file
// from one of the nodes or from a remote client.
import { Registry } from 'prom-client'
import type { Test } from 'tap'
import { controlHandlers } from '../../../../manager/api/control.ts'
import type { ControlDeps } from '../../../../manager/api/deps.ts'
import { removeStack } from '../../../../manager/api/stack/remove.ts'
import { make } from '../../../../proto/codec.ts'
import {
  type DeployStackResponse,
  type LocatePathsRequest,
  MountType,
  type StreamFrame,
  type StreamRequest,
  type Task,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { duplexPair } from '../../../../runtime/duplex.ts'
import type { PathState } from '../../../../runtime/host-paths.ts'
import { withUnboundMounts } from '../../../../services/data/bound-volume.ts'
import { parseCompose } from '../../../../services/compose/parse.ts'
import { locate } from '../../../../services/compose/request/locate.ts'
import { deployRequest } from '../../../../services/compose/request/request.ts'
import type { ComposeOptions, FoundPath, Stack } from '../../../../services/compose/stack.ts'
import { isDesired, observedState } from '../../../../services/task/task.ts'
import { PATHS_ROUTE } from '../../../../services/data/paths-request.ts'
import type { FakeAgent } from '../../fake-agent.ts'
import { SECOND, World } from '../../world.ts'

export const NODES = ['n1', 'n2', 'n3']

export interface DeployOrigin {
  /** The node on which the client runs. Default: another machine. */
  readonly on?: string
  /**
   * The files on the client's machine. Defaults to the files on the client's node, or to no files
   * for a remote client.
   */
  readonly files?: Readonly<Record<string, PathState>>
  /** The project directory. Defaults to /app. */
  readonly directory?: string
  readonly dryRun?: boolean
  readonly atomic?: boolean
}

export class PathWorld {
  readonly world = new World()
  /** Path states, keyed by `<node> <path>`. */
  readonly disk = new Map<string, PathState>()
  /** Paths on shared storage: every node that has such a path sees the same directory. */
  readonly shared = new Set<string>()
  /** The volumes in the engines, as `<node> <name>`. */
  readonly volumes = new Set<string>()
  /** Nodes that are connected but do not respond to requests. */
  readonly mute = new Set<string>()
  readonly deps: ControlDeps = {
    ...this.world.deps,
    nodeId: () => 'n1',
    openStream: (nodeId, request) => this.world.dispatcher.openStream(nodeId, request),
  }

  async start(): Promise<void> {
    await this.world.start(NODES)
    for (const agent of this.world.agents.values()) this.#equip(agent)
  }

  connect(nodeId: string): void {
    this.#equip(this.world.connect(nodeId))
  }

  /** Disconnects a node and waits until the managers consider it lost. */
  async lose(nodeId: string): Promise<void> {
    this.world.agent(nodeId).silent = true
    this.mute.add(nodeId)
    await this.world.run(40 * SECOND)
    this.mute.delete(nodeId)
  }

  /** Deploys the services of a compose file as the stack `shop`. */
  deploy(services: string, from: DeployOrigin = {}): Promise<DeployStackResponse> {
    const { on, files, directory = '/app' } = from
    const findPath = (path: string): FoundPath | undefined =>
      found(files ? files[path] : this.disk.get(`${on} ${path}`))
    const options = { fileName: 'compose.yml', env: {}, projectName: 'shop', directory, findPath }
    return this.deployStack(parseCompose(`services:\n${services}`, options), from, findPath)
  }

  async deployStack(
    read: Stack,
    { on = '', dryRun = false, atomic = false }: DeployOrigin,
    findPath: ComposeOptions['findPath'],
  ): Promise<DeployStackResponse> {
    const control = controlHandlers({ ...this.deps, registry: new Registry() })
    const caller = { nodeId: 'test', role: 'local', address: '' } as const
    const client = {
      files: { fileName: 'compose.yml', env: {}, ...(findPath && { findPath }) },
      nodeId: async () => on,
      locatePaths: async (request: LocatePathsRequest) =>
        make(v1.LocatePathsResponse, await control.locatePaths(request, caller)),
    }
    const { stack, locations } = await this.during(locate(read, client))
    const request = deployRequest(stack, { prune: true, dryRun, atomic, locations })
    const response = await this.during(control.deployStack(request, caller))
    await this.world.run(SECOND / 2)
    return make(v1.DeployStackResponse, response)
  }

  /** Leaves the state as release 0.2 stored it, without path records, and starts a new term. */
  async forgetPaths(): Promise<void> {
    const { store, parts } = this.world
    await this.world.stop()
    await store.update(tx => tx.list('path').forEach(({ id }) => tx.delete('path', id)))
    for (const loop of parts.loops) loop.start()
    for (const id of NODES) this.connect(id)
    await this.world.run(5 * SECOND)
  }

  async remove(name = 'shop'): Promise<void> {
    await removeStack(this.deps, { name })
    await this.world.until(tx => tx.list('stack').length === 0, 60 * SECOND)
  }

  /** Advances virtual time until the call completes. */
  async during<T>(call: Promise<T>): Promise<T> {
    const state = { isOver: false }
    const ended = call.finally(() => (state.isOver = true))
    ended.catch(() => undefined)
    await this.world.until(() => state.isOver, 60 * SECOND)
    return ended
  }

  /** Returns the node that each slot is assigned to, or the reason that the slot is unscheduled. */
  where(service: string): readonly string[] {
    return this.tasks(service).map(task =>
      observedState(task) < TaskState.ASSIGNED ? (task.status?.error ?? '') : task.nodeId,
    )
  }

  tasks(service: string): readonly Task[] {
    const all = this.world.store.view(tx => tx.list('task'))
    return all
      .filter(task => isDesired(task) && [service, `shop_${service}`].includes(task.serviceName))
      .toSorted((a, b) => a.slot - b.slot || a.nodeId.localeCompare(b.nodeId))
  }

  /** Returns the nodes on which the path exists. */
  having(path: string): readonly string[] {
    return NODES.filter(nodeId => this.disk.has(`${nodeId} ${path}`))
  }

  /**
   * Simulates the engine: a task fails if its paths are missing, and writes to its writable paths.
   */
  #run(task: Task): TaskState {
    const mounts = withUnboundMounts(task).spec?.container?.mounts ?? []
    for (const { type, source, readOnly, bindCreateSource } of mounts) {
      if (type !== MountType.BIND) continue
      const key = `${task.nodeId} ${source}`
      if (!this.disk.has(key) && (bindCreateSource || task.newPaths.includes(source)))
        this.disk.set(key, 'empty')
      if (this.disk.get(key) === 'empty' && !readOnly) this.disk.set(key, 'directory')
    }
    return task.desiredState === TaskState.COMPLETE ? TaskState.COMPLETE : TaskState.RUNNING
  }

  #equip(agent: FakeAgent): void {
    agent.outcome = task => this.#run(task)
    agent.onStream = request => this.#answer(agent.nodeId, request)
  }

  #answer(nodeId: string, request: StreamRequest): void {
    if (request.kind !== 'engine' || this.mute.has(nodeId)) return
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const streamId = request.id
    this.world.dispatcher.attachStream({ nodeId }, make(v1.StreamFrame, { streamId }), theirs)
    const isForPaths = request.engine.path.startsWith(PATHS_ROUTE)
    const asked = new URLSearchParams(request.engine.path.slice(PATHS_ROUTE.length)).getAll('path')
    const facts = (path: string) => ({
      state: this.disk.get(`${nodeId} ${path}`),
      identity: this.shared.has(path) ? path : `${nodeId} ${path}`,
    })
    const states = Object.fromEntries(
      asked.filter(path => facts(path).state).map(path => [path, facts(path)]),
    )
    const Name = request.engine.path.replace('/volumes/', '')
    const isVolume = this.volumes.has(`${nodeId} ${Name}`)
    const data = Buffer.from(JSON.stringify(isVolume ? { Name } : states))
    ours.send(
      make(v1.StreamFrame, {
        streamId,
        httpStatus: isForPaths || isVolume ? 200 : 404,
        data,
        end: true,
      }),
    )
  }
}

/** Reports every file as too large to be distributed as a config. */
function found(state: PathState | undefined): FoundPath | undefined {
  if (state === 'file') return { kind: 'file', sizeBytes: 2 ** 30, mode: 0o644, uid: 0, gid: 0 }
  if (state === 'empty') return { kind: 'folder', names: [] }
  return state ? { kind: 'other' } : undefined
}

/** @param disk initial path states, keyed by `<node> <path>` */
export async function aPathWorld(
  t: Test,
  disk: Readonly<Record<string, PathState>> = {},
): Promise<PathWorld> {
  const paths = new PathWorld()
  for (const [key, state] of Object.entries(disk)) paths.disk.set(key, state)
  await paths.start()
  t.teardown(() => paths.world.stop())
  return paths
}

/**
 * Builds one service definition for a compose file.
 * @param more additional keys, in YAML flow style
 */
export function service(name: string, volumes: readonly string[], more = ''): string {
  return `  ${name}: { image: "web:1", volumes: ${JSON.stringify(volumes)}, ${more} }\n`
}

export function constrained(nodeId: string, replicas = 1): string {
  return `deploy: { replicas: ${replicas}, placement: { constraints: [node.hostname==${nodeId}] } }`
}

/** Returns the lines of a deployment plan that concern host paths. */
export function planOf({ steps }: DeployStackResponse): readonly string[] {
  return steps.filter(({ kind }) => kind === 'path').map(step => `${step.name}: ${step.location}`)
}
