// Checks that run after the period of random faults: the cluster recovers within a bounded time,
// all nodes agree, no acknowledged write is lost, and the state then stops changing.
import {
  NodeAvailability,
  type Node,
  RolloutVerdict,
  type Service,
  type Task,
  RestartCondition,
  TaskState,
  UpdateState,
} from '../../proto/index.ts'
import { matchesAll } from '../../services/constraint/match.ts'
import { parseConstraint } from '../../services/constraint/parse.ts'
import { isPaused } from '../../services/release/update.ts'
import { isBetweenRuns, isJob } from '../../services/service/service.ts'
import { isDesired, isTerminal, observedState, taskName } from '../../services/task/task.ts'
import { hasFailedRevision, isMigrated } from '../../services/release/working-revision.ts'
import { astray } from './promises/astray.ts'
import { awaitsGroup } from './promises/groups.ts'
import { GRACE_SECONDS } from './promises/requests.ts'
import { misreportedContainer } from './promises/status.ts'
import { isStopped, undecided } from './canaries.ts'
import type { World } from './cluster.ts'
import { cutOff } from './cut-off.ts'
import { unfinishedDrain } from './drains.ts'
import { lacksImage, MISSING_IMAGE, stopMsOf } from './engine.ts'
import { drawLosses, failOver } from './failover.ts'
import { removeAll } from './farewell.ts'
import { hangOn } from './hanging.ts'
import { same } from './history.ts'
import { misresolvedMember } from './member-names.ts'
import { unfinishedHook } from './hooks.ts'
import { Feasibility } from './feasibility.ts'
import { takesTasks } from './invariants.ts'
import { unfinished } from './jobs.ts'
import { loseWriter } from './lost-writer.ts'
import type { Nemesis } from './nemesis.ts'
import { ALL_SHAPES } from './partitions.ts'
import { unfinishedRun } from './schedules.ts'
import { bySlot, serves } from './slots.ts'
import { revisionOf } from './specs.ts'
import { updateUnconfirmed } from './unconfirmed.ts'
import type { Workload } from './workload.ts'
import { isCrashLooping } from '../../services/task/crash.ts'

/**
 * Time allowed for convergence. It must exceed the 30 s eviction pause that follows the loss of
 * many nodes.
 */
const CONVERGE_MS = 90_000
/** Additional time if a node is unstable, because tasks may have to wait until it is stable. */
const UNSTABLE_MS = 60_000
const LOOK_MS = 250
/** The cluster is considered idle when nothing has changed for this long. */
const REST_MS = 3_000
/**
 * Once the rest of the cluster has converged, load balancers must be up to date within this time.
 */
const FOLLOW_MS = 2_000

/** @throws Error if the cluster does not recover */
export async function calm(world: World, nemesis: Nemesis, workload: Workload): Promise<void> {
  world.calm = true
  world.trace('calm begins')
  nemesis.heal()
  if (world.chance(0.3)) await hangOn(world)
  if (world.seed % 4 === 1) await cutOff(world, ALL_SHAPES)
  if (world.seed % 10 === 2) await loseWriter(world)
  await settle(world)
  checkAcknowledged(world, workload)
  if (world.seed % 10 === 7) await updateUnconfirmed(world)
  if (world.seed % 20 === 4) await failOver(world, nemesis, drawLosses(world))
  if (world.traits.clocksTick) await removeAll(world)
  if (world.failure) throw world.failure
}

/**
 * Runs the cluster until it has converged and is idle.
 * @throws Error if the cluster does not converge
 */
export async function settle(world: World): Promise<void> {
  const sinceMs = world.timeline.monotonic()
  let quietSinceMs = sinceMs
  let version = world.history.version
  let problem: string | undefined = 'not looked yet'
  let followedMs = sinceMs
  let limitMs = CONVERGE_MS
  while (world.timeline.monotonic() - sinceMs < limitMs) {
    await world.run(LOOK_MS)
    for (const { status } of world.invariants.nodes.values())
      if (status?.unstable) limitMs = Math.max(limitMs, CONVERGE_MS + UNSTABLE_MS)
    for (const task of world.invariants.tasks.values()) {
      const backoffMs = isCrashLooping(task) ? task.startAfterMs - (task.meta?.createdAtMs ?? 0) : 0
      limitMs = Math.max(limitMs, CONVERGE_MS + Math.max(2 * stopMsOf(task), backoffMs))
    }
    const nowMs = world.timeline.monotonic()
    if (world.history.version !== version) quietSinceMs = nowMs
    version = world.history.version
    const wrong = unsettled(world)
    const now = wrong ?? astray(world)
    // Agents avoid a path that has failed twice for a few seconds, even if it has recovered.
    const isRecovering = nowMs - world.network.healedAtMs < GRACE_SECONDS * 1_000
    if (now === wrong || world.hosts.some(host => host.isKernelStuck)) followedMs = nowMs
    else if (nowMs - followedMs > FOLLOW_MS && !isRecovering)
      throw new Error(`while all else is well: ${now}`)
    if (now !== problem) world.trace(now === undefined ? 'calm: all is well' : `calm: ${now}`)
    problem = now
    if (problem === undefined && nowMs - quietSinceMs >= REST_MS) break
    if (problem !== undefined) quietSinceMs = nowMs
  }
  if (problem === undefined && world.timeline.monotonic() - sinceMs >= limitMs)
    problem = 'it does not come to rest: the store keeps changing'
  if (problem !== undefined) throw new Error(`${limitMs / 1000} s after the storm: ${problem}`)
  world.promises.settled()
  for (const { host, manager } of world.running()) {
    if (!manager) continue
    world.history.compare(host, manager.store)
    const untold = world.told.fault(manager.store.events)
    if (untold !== undefined) world.fail(`${host}: ${untold}`)
  }
  if (world.failure) throw world.failure
}

/** Describes the first part of the cluster that has not converged yet, or returns undefined. */
export function unsettled(world: World): string | undefined {
  const { invariants } = world
  const down = world.hosts.find(host => !host.daemon)
  if (down) return `${down.id} does not run`
  const versions = world.managers().map(manager => manager.store.version)
  if (new Set(versions).size > 1) return `the managers are at versions ${versions.join(', ')}`
  if (!world.leader()) return 'no manager leads'
  for (const node of invariants.nodes.values())
    if (node.status?.state !== 1 || node.status.unstable)
      return `node ${node.id}: ${node.status?.message}`
  for (const service of invariants.services.values()) {
    const wrong = unserved(world, service)
    if (wrong) return `service ${service.spec?.annotations?.name} (${service.id}): ${wrong}`
  }
  for (const task of invariants.tasks.values()) {
    const left = !invariants.services.has(task.serviceId)
    if (left) return `task ${taskName(task)} (${task.id}) of a removed service is still there`
  }
  return misreportedContainer(world) ?? unfinishedDrain(world) ?? tables(world)
}

function unserved(world: World, service: Service): string | undefined {
  const { spec } = service
  if (!spec) return 'no spec'
  if (service.rollout?.hookOf) return unfinishedHook(world, service)
  if (isBetweenRuns(service)) return unfinishedRun(world, service)
  if (isJob(spec)) return unfinished(world, service)
  const canary = undecided(service)
  if (canary !== undefined) return canary
  const { state } = service.updateStatus ?? {}
  const tasks = [...world.invariants.tasks.values()].filter(t => t.serviceId === service.id)
  const stopping = tasks.find(
    t =>
      t.desiredState > TaskState.RUNNING &&
      observedState(t) >= TaskState.ASSIGNED &&
      !isTerminal(observedState(t)),
  )
  if (stopping) return `task ${taskName(stopping)} (${stopping.id}) is still stopping`
  if (state === UpdateState.UPDATING || state === UpdateState.ROLLBACK_STARTED)
    return tasks.some(task => awaitsGroup(world, task)) ? undefined : restless(world, service)
  const slots = [...bySlot(tasks.filter(task => task.desiredState < TaskState.REMOVE)).values()]
  const filled = slots.filter(slot => slot.some(isDesired)).length
  const givenUp = slots.filter(
    slot => !slot.some(isDesired) && slot.some(task => world.attempts.areUsedUp(task)),
  ).length
  const expected = expectedSlots(world, service)
  if (filled > expected || filled + givenUp < expected)
    return `${filled} tasks are to run, not ${expected}`
  return slots.map(slot => unsettledSlot(world, service, slot)).find(Boolean)
}

function unsettledSlot(world: World, service: Service, slot: readonly Task[]): string | undefined {
  const [running, second] = slot.filter(serves)
  if (second) return `two tasks run in slot ${taskName(second)}`
  const last = slot.findLast(isDesired)
  if (!running && last && mustReturn(service, slot, last))
    return `slot ${taskName(last)} has not returned to the working revision`
  const feasibility = new Feasibility(world.invariants)
  for (const task of slot) {
    // A task without an image fails, shows its error during the backoff, and is retried forever.
    if (task === running || !isDesired(task) || lacksImage(task)) continue
    const state = observedState(task)
    if (state === TaskState.READY && running && (isPaused(service) || awaitsGroup(world, running)))
      continue
    // No tasks are assigned to a paused node, not even a replacement for its global task.
    if (isTerminal(state) && task.slot === 0 && !takes(world, task.nodeId)) continue
    if (state >= TaskState.ASSIGNED)
      return `task ${taskName(task)} (${task.id}) is only in state ${state}`
    const node = feasibility.nodeFor(task)
    if (node)
      return `task ${taskName(task)} (${task.id}) in state ${state} waits (${task.status?.error}) but could run on ${node}`
  }
  return undefined
}

/** Whether an empty slot that the working revision has served is left to a failed revision. */
function mustReturn(service: Service, slot: readonly Task[], last: Task): boolean {
  const isWorking = ({ spec }: Task): boolean =>
    same(spec?.container, service.workingSpec?.task?.container)
  const hasServed = slot.some(task => isWorking(task) && task.status?.runningAtMs)
  return hasFailedRevision(service) && hasServed && !isMigrated(service, last) && !isWorking(last)
}

function takes(world: World, nodeId: string): boolean {
  const node = world.invariants.nodes.get(nodeId)
  return node !== undefined && takesTasks(node)
}

/**
 * Describes an unfinished update. An update is allowed to wait if its next task cannot be
 * scheduled, has no image or has no attempts left.
 */
function restless(world: World, service: Service): string | undefined {
  if (!service.updateStatus?.message) return 'its update goes on, and gives no reason'
  if (service.spec?.task?.container?.image === MISSING_IMAGE) return undefined
  const hasGivenUp = (task: Task): boolean =>
    task.serviceId === service.id &&
    task.specVersion === service.meta?.specVersion &&
    isTerminal(observedState(task)) &&
    world.attempts.areUsedUp(task)
  if ([...world.invariants.tasks.values()].some(hasGivenUp)) return undefined
  const feasibility = new Feasibility(world.invariants)
  const waiting = [...world.invariants.tasks.values()].filter(
    task =>
      task.serviceId === service.id &&
      task.desiredState <= TaskState.RUNNING &&
      observedState(task) < TaskState.ASSIGNED,
  )
  const able = waiting.find(task => feasibility.nodeFor(task) !== undefined)
  if (waiting.length > 0 && !able) return undefined
  // A global service has no pending task if its constraints match no available node.
  if (service.spec?.mode === 'global' && !matchingNodes(world, service).some(takesTasks))
    return undefined
  const isNeverRestarted = service.spec?.task?.restart?.condition === RestartCondition.NONE
  if (isNeverRestarted && service.updateStatus.message.includes('--force')) return undefined
  const why = able
    ? `; ${taskName(able)} (${able.id}) could run on ${feasibility.nodeFor(able)}`
    : ''
  return `its update goes on: ${service.updateStatus?.message}${why}`
}

function expectedSlots(world: World, service: Service): number {
  const { spec } = service
  if (isStopped(service)) return 0
  if (spec?.mode !== 'global') return spec?.mode === 'replicated' ? spec.replicated.replicas : 1
  const paused = (node: Node): boolean =>
    node.spec?.availability === NodeAvailability.PAUSE && hasTask(world, service, node)
  const matching = matchingNodes(world, service)
  // A paused update does not remove tasks from the nodes that it excludes.
  const kept = (node: Node): boolean => isPaused(service) && hasTask(world, service, node)
  return [...world.invariants.nodes.values()].filter(node =>
    matching.includes(node) ? takesTasks(node) || paused(node) : kept(node),
  ).length
}

function matchingNodes(world: World, { spec }: Service): readonly Node[] {
  const constraints = (spec?.task?.placement?.constraints ?? []).map(parseConstraint)
  return [...world.invariants.nodes.values()].filter(node => matchesAll(constraints, node))
}

/** A paused node keeps its existing tasks but receives no new tasks. */
function hasTask(world: World, service: Service, node: Node): boolean {
  return [...world.invariants.tasks.values()].some(
    (task: Task) => task.serviceId === service.id && task.nodeId === node.id && isDesired(task),
  )
}

/**
 * Checks that every node with an address on a network has an exact, up-to-date list of that
 * network's endpoints. A node has an address on every network that its tasks use.
 */
function tables(world: World): string | undefined {
  const live = [...world.invariants.tasks.values()].filter(
    task => observedState(task) >= TaskState.ASSIGNED && !isTerminal(observedState(task)),
  )
  // A member's replacement has the same address, and is prepared for as long as its group waits.
  const awaitsAddress = (task: Task, address: string): boolean =>
    task.desiredState === TaskState.READY &&
    live.some(other => other !== task && other.networks.some(n => n.address === address))
  for (const { host, networks } of world.running()) {
    const own = live.filter(task => task.nodeId === host)
    const ids = new Set(own.flatMap(task => task.networks.map(({ networkId }) => networkId)))
    for (const { id, gateways } of world.invariants.networks.values())
      if (gateways.some(({ nodeId }) => nodeId === host)) ids.add(id)
    for (const id of ids) {
      const table = networks.state?.networks.get(id)
      const known = (table?.endpoints ?? []).map(e => `${e.taskId} ${e.address} ${e.nodeId}`).sort()
      const should = live
        .flatMap(task =>
          task.networks
            .filter(n => n.networkId === id && !awaitsAddress(task, n.address))
            .map(n => `${task.id} ${n.address} ${task.nodeId}`),
        )
        .sort()
      if (known.join() !== should.join())
        return `${host}: its table of network ${id} has ${known.length} endpoints, not ${should.length} (or others)`
      if (!table?.gateways.some(gateway => gateway.nodeId === host))
        return `${host}: has no gateway on network ${id}`
      const misresolved = misresolvedMember(host, table, live, world.invariants.services)
      if (misresolved) return misresolved
    }
    for (const { nodeId, address } of networks.state?.peers.values() ?? []) {
      const there = world.hosts.find(({ id }) => id === nodeId)?.dataPathAddress
      if (address !== there)
        return `${host}: sends packets for ${nodeId} to ${address}, not ${there}`
    }
    const extra = [...(networks.state?.networks.keys() ?? [])].find(id => !ids.has(id))
    if (extra !== undefined)
      return `${host}: has a table of network ${extra}, where it has no address`
  }
  return undefined
}

/**
 * Checks that no acknowledged write is lost, unless a failed update was rolled back automatically.
 */
function checkAcknowledged(world: World, workload: Workload): void {
  const byName = new Map<string, Service>()
  for (const service of world.invariants.services.values())
    byName.set(service.spec?.annotations?.name ?? '', service)
  for (const { name, revisions, former } of workload.beliefs) {
    const service = byName.get(name)
    const is = service ? revisionOf(service.spec) : 0
    // A node that returns after the rollback begins another update, which replaces the state.
    const wentBack =
      service?.message.startsWith('update rolled back') ||
      (service?.updateStatus?.state ?? 0) >= UpdateState.ROLLBACK_STARTED ||
      service?.rollout?.verdict === RolloutVerdict.ROLLOUT_REVERTED
    if (!revisions.has(is) && !(wentBack && former.has(is)))
      world.fail(
        `service ${name} is at revision ${is}; acknowledged or possible: ${[...revisions].join(', ')}`,
      )
  }
}
