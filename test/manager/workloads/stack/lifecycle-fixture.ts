// A deployed stack for the tests of stop, start and restart.
import type { Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  DependencyCondition,
  RestartCondition,
  type Service,
  type ServiceSpec,
  type ServiceSpecInit,
  TaskState,
  v1,
  type Volume,
} from '../../../../proto/index.ts'
import { aSpec } from '../../api/fixture.ts'
import { aWorld, SECOND } from '../../world.ts'
import { drainCluster, LOCAL } from '../drain/cluster.ts'

export const MINUTE = 60 * SECOND
export const SHOP = { name: 'shop' }
const DATA = { annotations: { name: 'data' } }
export const ONCE = { replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } }
const NEVER = { condition: RestartCondition.NONE }
export const NEEDS_DB = { service: 'shop_db', condition: DependencyCondition.DEPENDENCY_HEALTHY }

export const spec = (name: string, more: ServiceSpecInit = {}): ServiceSpec =>
  aSpec(`shop_${name}`, { task: { container: { image: `${name}:1` } }, ...more })

export async function aShop(t: Test, services: readonly ServiceSpec[]) {
  const w = await aWorld(t, ['n1', 'n2'])
  const { control } = drainCluster(w)
  for (const agent of w.agents.values()) {
    const { outcome } = agent
    agent.outcome = task => (task.serviceName === 'shop_setup' ? TaskState.COMPLETE : outcome(task))
  }
  const settled = async <T>(call: T, ms = 20 * SECOND): Promise<Awaited<T>> => {
    const response = await call
    await w.run(ms)
    return response
  }
  const deploy = (specs: readonly ServiceSpec[], more: object = {}) =>
    control.deployStack(make(v1.DeployStackRequest, { ...SHOP, services: specs, ...more }), LOCAL)
  const service = (name: string): Service =>
    w.store.view(tx => tx.resolve('service', `shop_${name}`))
  await control.createVolume(make(v1.CreateVolumeRequest, { spec: DATA }), LOCAL)
  await settled(deploy(services))
  return {
    w,
    control,
    service,
    settled,
    deploy,
    stop: (ms?: number) => settled(control.stopStack(SHOP, LOCAL), ms),
    start: (ms?: number) => settled(control.startStack(SHOP, LOCAL), ms),
    tasks: (name: string) => w.tasks(service(name).id),
    up: (name: string) => w.running(service(name).id),
    running: (): readonly string[] =>
      w.store
        .view(tx => tx.list('task'))
        .filter(task => task.status?.state === TaskState.RUNNING)
        .map(task => `${task.serviceName}.${task.slot || task.nodeId}`)
        .toSorted(),
    /** The services of the tasks that had this event, after the version that `mark` returned. */
    order: (action: string, since: number): readonly string[] =>
      w.store.events
        .filter(event => event.kind === 'task' && event.action === action && event.version > since)
        .map(event => event.serviceName),
    mark: (): number => w.store.events.at(-1)?.version ?? 0,
    changeVolume: (name: string, change: Partial<Volume>) =>
      w.store.update(tx => tx.update('volume', { ...tx.resolve('volume', name), ...change })),
    volume: (name: string): Volume => w.store.view(tx => tx.resolve('volume', name)),
  }
}

export const MIXED = [
  spec('web', { replicated: { replicas: 2 }, endpoint: { ports: [{ target: 80 }] } }),
  spec('agent', { global: {} }),
  spec('worker', { task: { container: { image: 'worker:1' }, restart: NEVER } }),
  spec('setup', { task: { container: { image: 'setup:1' }, restart: NEVER } }),
  spec('migrate', ONCE),
]
export const ALL = ['shop_agent.n1', 'shop_agent.n2', 'shop_web.1', 'shop_web.2', 'shop_worker.1']
