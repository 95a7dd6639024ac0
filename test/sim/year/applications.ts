// The applications that users deploy during the year. Temporary objects get a new name each time,
// as in a CI system, so that any state that leaks per name accumulates.
import { make } from '../../../proto/codec.ts'
import {
  MountType,
  PublishMode,
  type ServiceSpec,
  type ServiceSpecInit,
  TaskState,
  UpdateOrder,
  v1,
} from '../../../proto/index.ts'
import { observedState } from '../../../services/task/task.ts'
import { runningTask, serviceOf } from '../episode.ts'
import type { Operator } from './operator.ts'

/** The nightly job runs at this hour, UTC. */
export const NIGHTLY_HOUR = 3
/** The subnet is small so that it is soon exhausted if the allocator leaks addresses. */
const SUBNET = '10.40.0.0/26'
const IMAGE = `app:1@sha256:${'0'.repeat(64)}`
const UPDATE = { parallelism: 0, monitorMs: 50, order: UpdateOrder.START_FIRST }
const PORT = { ports: [{ target: 80, published: 0, mode: PublishMode.INGRESS }] }
const PERMANENT = ['web', 'db', 'monitor', 'nightly']

type TaskInit = NonNullable<ServiceSpecInit['task']>

/**
 * Pad the day number so that names and values have the same length every day, which keeps sizes
 * comparable.
 */
const numbered = (name: string, day: number): string => `${name}-${String(day).padStart(3, '0')}`

function service(name: string, init: ServiceSpecInit, task: TaskInit = {}): ServiceSpec {
  const container = { image: IMAGE, stopGraceMs: 1_000, ...task.container }
  return make(v1.ServiceSpec, {
    annotations: { name },
    ...init,
    task: { restart: { delayMs: 100 }, ...task, container },
  } as ServiceSpecInit)
}

const payload = (name: string, data: string) => ({ annotations: { name }, data: Buffer.from(data) })
const network = (name: string) => ({ annotations: { name }, driver: 'overlay', attachable: true })
const volumeMount = (source: string) => ({ type: MountType.VOLUME, source, target: '/data' })

async function create(user: Operator, spec: ServiceSpec): Promise<void> {
  await user.call((api, caller) => api.createService({ spec }, caller))
}

async function update(user: Operator, name: string, change: (spec: ServiceSpec) => ServiceSpec) {
  const { id, meta, spec } = serviceOf(user.world, name) ?? {}
  if (!id || !spec) throw new Error(`service ${name} is missing`)
  const request = { id, specVersion: meta?.specVersion ?? 0, spec: change(spec), rollback: false }
  await user.call((api, caller) => api.updateService(request, caller))
}

async function createSecretAndConfig(user: Operator, day: number): Promise<void> {
  const spec = payload(numbered('web', day), 'content')
  await user.call((api, caller) => api.createSecret({ spec: make(v1.SecretSpec, spec) }, caller))
  await user.call((api, caller) => api.createConfig({ spec: make(v1.ConfigSpec, spec) }, caller))
}

async function removeSecretsAndConfigs(user: Operator, except = ''): Promise<void> {
  for (const secret of user.view(tx => tx.list('secret'))) {
    const id = secret.spec?.annotations?.name ?? ''
    if (!id.startsWith('web-') || id === except) continue
    await user.call((api, caller) => api.removeSecret({ id }, caller))
    await user.call((api, caller) => api.removeConfig({ id }, caller))
  }
}

function web(day: number): ServiceSpec {
  const name = numbered('web', day)
  const container = {
    secrets: [{ secretName: name, file: { name: 'key' } }],
    configs: [{ configName: name, file: { name: '/etc/web' } }],
  }
  const init = { replicated: { replicas: 2 }, update: UPDATE, endpoint: PORT }
  return service('web', init, { container, networks: [{ target: 'backend' }] })
}

/** Creates the services that run all year. */
export async function install(user: Operator): Promise<void> {
  const spec = make(v1.NetworkSpec, { ...network('backend'), ipam: [{ subnet: SUBNET }] })
  await user.call((api, caller) => api.createNetwork({ spec }, caller))
  await createSecretAndConfig(user, 0)
  const networks = [{ target: 'backend' }]
  const placement = { constraints: ['node.role==manager'] }
  const container = { mounts: [volumeMount('db')] }
  const schedule = { cron: `0 ${NIGHTLY_HOUR} * * *` }
  const replicatedJob = { maxConcurrent: 1, totalCompletions: 1 }
  await create(user, web(0))
  await create(
    user,
    service('db', { replicated: { replicas: 1 } }, { container, networks, placement }),
  )
  await create(user, service('monitor', { global: {} }, { networks }))
  await create(user, service('nightly', { replicatedJob, schedule }, { networks }))
  await deployStack(user, 'shop', 0)
}

export async function uninstall(user: Operator): Promise<void> {
  for (const id of PERMANENT) await user.call((api, caller) => api.removeService({ id }, caller))
  await removeStack(user, 'shop')
  await user.settle()
  await removeSecretsAndConfigs(user)
  await user.call((api, caller) => api.removeNetwork({ id: 'backend' }, caller))
  await user.call((api, caller) => api.removeVolume({ id: 'db', force: false, nodeId: '' }, caller))
  user.world.promises.volumeRemoved('db')
}

/**
 * Performs a rolling update with a new secret and a new config, and removes the old secret and
 * config.
 */
export async function release(user: Operator, day: number): Promise<void> {
  await createSecretAndConfig(user, day)
  await update(user, 'web', () => web(day))
  await user.settle()
  await removeSecretsAndConfigs(user, numbered('web', day))
}

export async function scaleUpAndDown(user: Operator): Promise<void> {
  for (const replicas of [5, 2]) {
    await update(user, 'web', spec =>
      spec.mode === 'replicated' ? { ...spec, replicated: { replicas } } : spec,
    )
    await user.settle()
  }
}

export function crashContainer({ world }: Operator, name: string): void {
  const id = runningTask(world, name)
  if (id === undefined) throw new Error(`service ${name} has no running task`)
  for (const host of world.hosts) host.engine.exit(id, 1)
}

/** Deploys a stack whose secret and config have different contents every day. */
export async function deployStack(user: Operator, name: string, day: number): Promise<void> {
  const [net, key, conf] = [`${name}_default`, `${name}_key`, `${name}_conf`]
  const container = {
    secrets: [{ secretName: key, file: { name: 'key' } }],
    configs: [{ configName: conf, file: { name: '/etc/app' } }],
  }
  const init = { replicated: { replicas: 1 }, update: UPDATE, endpoint: PORT }
  const request = make(v1.DeployStackRequest, {
    name,
    prune: true,
    networks: [{ name: net, spec: network(net) }],
    secrets: [{ name: key, spec: payload(key, numbered('key', day)) }],
    configs: [{ name: conf, spec: payload(conf, numbered('conf', day)) }],
    services: [service(`${name}_app`, init, { container, networks: [{ target: net }] })],
  })
  await user.call((api, caller) => api.deployStack(request, caller))
}

async function removeStack(user: Operator, name: string): Promise<void> {
  await user.call((api, caller) => api.removeStack({ name }, caller))
  await user.until(() =>
    user.view(tx => tx.byName('stack', name).length > 0) ? `stack ${name} still exists` : undefined,
  )
}

/** Deploys and then removes a stack that has its own network, VXLAN ID, port, secret and config. */
export async function previewStack(user: Operator, day: number): Promise<void> {
  await deployStack(user, numbered('preview', day), day)
  await user.settle()
  await removeStack(user, numbered('preview', day))
}

export async function oneOffJob(user: Operator, day: number): Promise<void> {
  const id = numbered('migrate', day)
  const replicatedJob = { maxConcurrent: 2, totalCompletions: 2 }
  await create(user, service(id, { replicatedJob }, { networks: [{ target: 'backend' }] }))
  await user.settle()
  await user.call((api, caller) => api.removeService({ id }, caller))
}

/**
 * Performs the equivalent of `docker volume create`, `docker run` with that volume, `docker rm -f`
 * and `docker volume rm`.
 */
export async function standaloneContainer(user: Operator, day: number): Promise<void> {
  const id = numbered('scratch', day)
  const annotations = { name: id }
  const volume = make(v1.VolumeSpec, { annotations })
  await user.call((api, caller) => api.createVolume({ spec: volume }, caller))
  const config = { Image: IMAGE, HostConfig: { Binds: [`${id}:/data`] } }
  const spec = make(v1.StandaloneContainerSpec, {
    annotations,
    task: { container: { image: IMAGE }, networks: [{ target: 'backend' }] },
    engineConfig: Buffer.from(JSON.stringify(config)),
  })
  const { container } = await user.call((api, caller) =>
    api.createContainer({ spec, portRanges: [] }, caller),
  )
  const task = () => user.world.invariants.tasks.get(container?.taskId ?? '')
  await user.until(() => {
    const now = task()
    return now && observedState(now) === TaskState.RUNNING ? undefined : `${id} is not running`
  })
  await user.call((api, caller) => api.removeContainer({ id, force: true }, caller))
  await user.until(() => task() && `the task of container ${id} still exists`)
  await user.call((api, caller) => api.removeVolume({ id, force: false, nodeId: '' }, caller))
}
