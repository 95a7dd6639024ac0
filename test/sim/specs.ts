// Generates random service specs.
import { make } from '../../proto/codec.ts'
import type { ServiceSpec, ServiceSpecInit, WebRouteInit } from '../../proto/index.ts'
import {
  PublishMode,
  RestartCondition,
  RouteTls,
  UpdateFailureAction,
  UpdateOrder,
  v1,
} from '../../proto/index.ts'
import { numberToIp, parseCidr } from '../../services/net/ip.ts'
import { MONITOR_MS } from '../../services/spec/default-monitor.ts'
import { canaryOf } from './canaries.ts'
import type { World } from './cluster.ts'
import { MISSING_IMAGE, STOP_LABEL } from './engine.ts'
import { hookOf } from './hooks.ts'
import { SCHEDULE, isScheduled } from './schedules.ts'
import { padding } from './sizes.ts'
import { drawMounts, keepsData } from './volumes.ts'

const CONSTRAINTS = [
  ['node.labels.zone==a'],
  ['node.labels.zone!=a'],
  ['node.role==worker'],
  ['node.hostname!=n2', 'node.labels.zone==b'],
  ['node.role==manager'],
  ['node.role==manger'],
]
const GIB = 2 ** 30
const DEVICES = [
  { kind: 'gpu', count: 1 },
  { kind: 'gpu', count: 2 },
  { kind: 'licence', count: 1 },
]
const PORTS = [8000, 8001, 8002]
export const DIGEST = `@sha256:${'0'.repeat(64)}`

/** Returns an image whose digest differs from those of other versions. */
export function pinned(name: string, version: number): string {
  return `${name}:${version}@sha256:${String(version).padStart(64, '0')}`
}

export interface KnownNetwork {
  readonly id: string
  readonly subnet: string
}

export type Mode = NonNullable<ServiceSpec['mode']>

export function drawMode(world: World, name: string): Mode {
  if (keepsData(name)) return 'replicated'
  const dice = world.random.next()
  if (isScheduled(world.seed, name)) return 'replicatedJob'
  if (dice < 0.2) return 'global'
  if (dice < 0.35) return 'replicatedJob'
  return dice < 0.4 ? 'globalJob' : 'replicated'
}

function modeOf(world: World, mode: Mode, replicas: number): object {
  if (mode === 'global') return { global: {} }
  if (mode === 'globalJob') return { globalJob: {} }
  if (mode === 'replicated') return { replicated: { replicas } }
  return { replicatedJob: { maxConcurrent: 1 + world.below(3), totalCompletions: 1 + replicas } }
}

/** Generates a spec for the service `name`, with `revision` embedded in it. */
export function drawSpec(
  world: World,
  name: string,
  revision: number,
  networks: readonly KnownNetwork[],
  mode: Mode,
): ServiceSpec {
  const isGlobal = mode === 'global' || mode === 'globalJob'
  const isJob = mode === 'replicatedJob' || mode === 'globalJob'

  const replicas = world.below(6)
  const network = networks.length > 0 && world.chance(0.6) ? world.pick(networks) : undefined
  const addresses = network ? drawAddresses(world, network, isGlobal) : []
  const mounts = drawMounts(world, name, mode)
  // Admission rejects start-first updates and canaries with a static address.
  const isAlone = addresses.length > 0
  // Services with mounts get no rollout phases, because a migration hook would write to the volume
  // at the same time as the task that mounts it.
  const hasPhases = mode === 'replicated' && mounts.length === 0
  const canary = isAlone ? undefined : canaryOf(world.seed)
  const rollout = hasPhases ? phasesOf(hookOf(world.seed), canary) : undefined
  const init: ServiceSpecInit = {
    annotations: { name },
    ...modeOf(world, mode, replicas),
    task: {
      container: {
        image: drawImage(world, name),
        env: [`REVISION=${revision}`, ...padding(world, revision)],
        ...drawStop(world),
        mounts,
      },
      restart: { delayMs: world.pick([0, 200, 1_000]), ...(!isJob && drawAttempts(world)) },
      resources: drawResources(world),
      placement: {
        constraints: world.chance(0.35) ? world.pick(CONSTRAINTS) : [],
        preferences: world.chance(0.3) ? [{ spread: 'node.labels.zone' }] : [],
        maxReplicasPerNode: !isGlobal && world.chance(0.2) ? 1 + world.below(2) : 0,
      },
      networks: network ? [{ target: network.id, aliases: [], addresses }] : [],
    },
    ...(isJob
      ? {}
      : {
          update: drawUpdate(world, false, isAlone),
          rollback: drawUpdate(world, true, isAlone),
        }),
    endpoint: { ports: drawPorts(world) },
    routes: !isJob && world.chance(0.3) ? [routeTo(`${name}.test`)] : [],
    ...(isScheduled(world.seed, name) && SCHEDULE),
    ...(rollout && { rollout }),
  } as ServiceSpecInit
  return make(v1.ServiceSpec, init)
}

/** Returns a route without TLS, because generating keys would make the run nondeterministic. */
export function routeTo(host: string): WebRouteInit {
  return { host, path: '/', port: 8080, tls: RouteTls.TLS_OFF }
}

/** Returns the same spec with a different replica count. */
export function rescaled(spec: ServiceSpec, replicas: number, revision: number): ServiceSpec {
  const revised = withRevision(spec, revision)
  if (revised.mode === 'replicated') return { ...revised, replicated: { replicas } }
  if (revised.mode !== 'replicatedJob' || revised.schedule) return revised
  const { maxConcurrent } = revised.replicatedJob
  return { ...revised, replicatedJob: { maxConcurrent, totalCompletions: 1 + replicas } }
}

/** Returns the same spec with other constraints. */
export function reconstrained(world: World, spec: ServiceSpec, revision: number): ServiceSpec {
  const { task } = spec
  if (!task?.placement) return withRevision(spec, revision)
  const placement = { ...task.placement, constraints: world.pick(CONSTRAINTS) }
  return withRevision({ ...spec, task: { ...task, placement } }, revision)
}

/**
 * Returns a copy of the spec whose containers share another service's namespaces instead of having
 * their own network.
 */
export function joining(spec: ServiceSpec, other: string): ServiceSpec {
  const { task } = spec
  if (!task?.container) return spec
  const container = { ...task.container, networkMode: `service:${other}` }
  return {
    ...spec,
    task: { ...task, container, networks: [] },
    endpoint: spec.endpoint && { ...spec.endpoint, ports: [] },
    routes: [],
  }
}

/**
 * Stores the revision in a label for revisionOf(). Changing only this label does not replace any
 * tasks.
 */
function withRevision(spec: ServiceSpec, revision: number): ServiceSpec {
  const annotations = spec.annotations ?? { name: '', labels: {} }
  return {
    ...spec,
    annotations: { ...annotations, labels: { ...annotations.labels, revision: String(revision) } },
  }
}

export function revisionOf(spec: ServiceSpec | null | undefined): number {
  const label = spec?.annotations?.labels['revision']
  if (label !== undefined) return Number(label)
  const [env] = spec?.task?.container?.env ?? []
  return Number(env?.split('=')[1] ?? 0)
}

function phasesOf(
  hook: ServiceSpecInit['rollout'],
  canary: ServiceSpecInit['rollout'],
): ServiceSpecInit['rollout'] {
  return hook || canary ? { ...hook, ...canary } : undefined
}

function drawImage(world: World, name: string): string {
  // Every run of a scheduled job must complete.
  if (world.chance(0.06) && !isScheduled(world.seed, name)) return MISSING_IMAGE
  // Most images have a digest, because resolving an image without one queries all nodes and waits
  // for the unreachable ones. Those waits would dominate the run.
  const version = 1 + world.below(3)
  return world.chance(0.9) ? pinned('web', version) : `web:${version}`
}

/** Stops that take more than a minute make a run long, so only one seed in ten has them. */
function drawStop(world: World): object {
  if (world.chance(0.75)) return { stopGraceMs: 1_000 }
  return slowStop(world.seed % 10 === 6 ? 70_000 : 3_000)
}

/** Returns the settings of a container that needs half of its grace period to exit. */
export function slowStop(stopMs: number): object {
  return { stopGraceMs: 2 * stopMs, labels: { [STOP_LABEL]: String(stopMs) } }
}

function drawAttempts(world: World): object {
  if (world.chance(0.8)) return {}
  if (world.chance(0.2)) return { condition: RestartCondition.NONE }
  return { condition: RestartCondition.ON_FAILURE, maxAttempts: 1 + world.below(3) }
}

function drawResources(world: World): object {
  if (world.chance(0.04)) return { reservations: { memoryBytes: 512 * GIB } }
  if (world.chance(0.4)) return {}
  const nanoCpus = world.pick([0.25, 0.5, 1, 1.5]) * 1e9
  const generic = world.chance(0.3) ? [world.pick(DEVICES)] : []
  return { reservations: { nanoCpus, memoryBytes: world.pick([0, 0.25, 1]) * GIB, generic } }
}

/**
 * Chooses static IP addresses for some of a service's first slots. The addresses are in the middle
 * of the subnet, so that services compete for them.
 */
function drawAddresses(world: World, network: KnownNetwork, isGlobal: boolean): readonly string[] {
  if (isGlobal || network.subnet === '' || !world.chance(0.4)) return []
  const { base, size } = parseCidr(network.subnet)
  const from = base + 4 + world.below(Math.min(size, 16) - 8)
  return Array.from({ length: 1 + world.below(3) }, (_, i) => numberToIp(from + i))
}

function drawUpdate(world: World, isRollback: boolean, isAlone: boolean): object {
  const config = {
    parallelism: world.below(3),
    delayMs: world.pick([0, 100]),
    monitorMs: world.pick([50, 50, 500, 500, MONITOR_MS]),
    order: isAlone || world.chance(0.5) ? UpdateOrder.STOP_FIRST : UpdateOrder.START_FIRST,
    failureAction: world.pick([
      UpdateFailureAction.FAILURE_CONTINUE,
      UpdateFailureAction.FAILURE_PAUSE,
      isRollback ? UpdateFailureAction.FAILURE_PAUSE : UpdateFailureAction.FAILURE_ROLLBACK,
    ]),
    maxFailureRatio: world.pick([0, 0.5]),
  }
  // Half of the stop-first orders are the user's own, which drains and moves also follow.
  const isSet = config.order === UpdateOrder.STOP_FIRST && config.delayMs > 0
  return isSet ? { ...config, orderSet: true } : config
}

function drawPorts(world: World): readonly object[] {
  if (world.chance(0.6)) return []
  const mode = world.pick([PublishMode.INGRESS, PublishMode.INGRESS, PublishMode.HOST])
  return [{ target: 80, published: world.chance(0.5) ? 0 : world.pick(PORTS), mode }]
}
