// A container controller on an in-memory engine.
import { ContainerController } from '../../../agent/standalone/controller.ts'
import { EngineAdapter } from '../../../agent/executor/docker/adapter.ts'
import type { Engine, EngineApiRequest } from '../../../agent/executor/docker/engine.ts'
import { LocalNetworks } from '../../../agent/executor/docker/local-networks.ts'
import type { TaskNetworking } from '../../../agent/network/types.ts'
import { make } from '../../../proto/codec.ts'
import { type Task, v1 } from '../../../proto/index.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { MemoryLog } from '../../../runtime/log.ts'

export const NETWORKING: TaskNetworking = {
  attachments: [{ networkId: 'net', engineNetwork: 'redis', address: '172.38.0.11', mac: 'm' }],
  dns: ['172.38.255.254'],
  resolvConf: 'nameserver 172.38.255.254\n',
}

interface Held {
  readonly id: string
  name: string
  readonly body: {
    readonly Labels: Record<string, string>
    readonly HostConfig: { readonly Mounts?: readonly { readonly Target: string }[] }
  }
  state: { Status: string; Running: boolean; Error: string; ExitCode: number; StartedAt: string }
}

/**
 * Simulates a reboot. If `lost` is set, the agent's files are missing. `mountinfo` lists the mounts
 * of the container's process.
 */
interface Reboot {
  lost: boolean
  mountinfo: string
}

export function rig(task: Task, reboot: Reboot = { lost: false, mountinfo: '' }) {
  const held = new Map<string, Held>()
  const calls: string[] = []
  const changes: object[] = []
  /** The paths that every container may read on an engine with SELinux. */
  const shared: string[] = []
  const onHost = new Map([['/mydata/redis.conf', 'port 6379']])
  const answer = (request: EngineApiRequest): unknown => {
    const { method, path } = request
    calls.push(`${method} ${path.replace(/[0-9a-f]{64}/, 'ID')}`)
    const id = /[0-9a-f]{64}/.exec(path)?.[0] ?? ''
    const one = held.get(id)
    if (path === '/containers/create') {
      const made = String(held.size + 1).padStart(64, '0')
      const name = String(request.query?.['name'])
      const state = { Status: 'created', Running: false, Error: '', ExitCode: 0, StartedAt: '' }
      held.set(made, { id: made, name, body: request.body as Held['body'], state })
      return { Id: made, Warnings: ['a warning'] }
    }
    if (path === '/containers/json') {
      const { label } = JSON.parse(String(request.query?.['filters'])) as { label: string[] }
      const [key = '', value] = (label[0] ?? '').split('=')
      return [...held.values()]
        .filter(({ body }) => body.Labels[key] === value)
        .map(each => ({ Id: each.id, State: each.state.Status, Labels: each.body.Labels }))
    }
    if (path.startsWith('/images/')) return {}
    if (path.endsWith('/connect')) return {}
    if (!one) return undefined
    if (path.endsWith('/changes')) return changes
    if (path.endsWith('/rename')) one.name = String(request.query?.['name'])
    if (path.endsWith('/start'))
      one.state = { ...one.state, Status: 'running', Running: true, Error: '', StartedAt: 'now' }
    if (path.endsWith('/stop')) one.state = { ...one.state, Status: 'exited', Running: false }
    if (method === 'DELETE') held.delete(id)
    return {
      Id: id,
      Name: `/${one.name}`,
      Config: {},
      State: one.state,
      HostConfig: one.body.HostConfig,
      Mounts: [
        { Source: '/state/files/t1/0', Destination: '/etc/resolv.conf' },
        ...(one.body.HostConfig.Mounts ?? []).map(each => ({ ...each, Destination: each.Target })),
      ],
      NetworkSettings: { Ports: {}, Networks: {} },
    }
  }
  const engine = {
    call: async (request: EngineApiRequest) => answer(request),
    find: async (request: EngineApiRequest) => answer(request),
  } as unknown as Engine
  const log = new MemoryLog()
  const files: string[] = []
  const outOfMemory = new Set<string>()
  const controller = new ContainerController(task, {
    adapter: new EngineAdapter(engine, systemClock),
    images: { provideByName: async () => 'redis:5' },
    networks: {
      prepare: async () => NETWORKING,
      started: async () => undefined,
    },
    localNetworks: new LocalNetworks(engine),
    files: {
      writeToDisk: async (_id: string, given: readonly { target: string }[]) =>
        given.map(({ target }, index) => ({ source: `/state/files/t1/${index}`, target })),
      writeNamed: async (id: string, name: string, { target }: { target: string }) => ({
        source: `/tmpfs/${id}/${name}`,
        target,
      }),
      grant: async () => undefined,
      share: async (path: string) => void shared.push(path),
      has: () => true,
      isLost: async () => reboot.lost,
      restore: async (path: string) => void files.push(path),
      wipe: async () => undefined,
    },
    fs: { read: async () => Buffer.from(reboot.mountinfo), remove: async () => undefined },
    stateDir: '/state/agent',
    privateFiles: {
      write: async (path: string, data: Uint8Array) => void onHost.set(path, String(data)),
    },
    hostPaths: {
      locate: async (path: string) => path,
      identify: async () => ({ mountPoints: [] }),
    },
    hostFiles: {
      kind: async (path: string) => (onHost.has(path) ? 'file' : ''),
      read: async (path: string) =>
        onHost.has(path) && { data: Buffer.from(onHost.get(path) ?? '') },
      overwrite: async () => undefined,
    },
    clusterId: 'c1',
    clock: systemClock,
    log,
    outOfMemory,
    apiVersion: async () => '1.41',
    nanoCpus: async () => 2e9,
  } as unknown as ConstructorParameters<typeof ContainerController>[1])
  return { controller, held, calls, changes, onHost, files, shared, log, outOfMemory }
}

export function aTask(
  config: object,
  init: { readonly start?: boolean; readonly net?: boolean } = {},
) {
  const isOnNet = init.net ?? true
  return make(v1.Task, {
    id: 't1',
    nodeId: 'n1',
    serviceName: 'redis-1',
    containerWorkloadId: 'w1',
    spec: {
      container: { image: 'redis:5', labels: { a: 'of the user' } },
      networks: isOnNet ? [{ target: 'net' }] : [],
    },
    networks: [{ networkId: 'net', address: '172.38.0.11', mac: 'm', aliases: ['r1'] }],
    engine: {
      config: Buffer.from(JSON.stringify(config)),
      files: [{ path: '/mydata/redis.conf', data: Buffer.from('port 6379'), mode: 0o644 }],
      start: init.start ?? false,
    },
  })
}

export const CONFIG = {
  Image: 'redis:5',
  Labels: { a: 'of the user' },
  Unheard: { of: 1 },
  HostConfig: {
    NetworkMode: 'redis',
    Binds: ['/mydata/redis.conf:/etc/redis.conf'],
    RestartPolicy: { Name: 'always' },
  },
}
