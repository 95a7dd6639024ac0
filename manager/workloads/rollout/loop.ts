import {
  RolloutCode,
  RolloutPhase,
  RolloutVerdict,
  type Service,
  type Task,
  v1,
} from '../../../proto/index.ts'
import { withTimeout } from '../../../runtime/deadline.ts'
import { detach } from '../../../runtime/detach.ts'
import { newId } from '../../../runtime/random.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'
import {
  HOOK_LIMIT_MS,
  isCanarySlot,
  isRolloutInProgress,
} from '../../../services/release/rollout.ts'
import { isDesired, isTerminal, observedState } from '../../../services/task/task.ts'
import { queryNode } from '../../nodes/query-node.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import type { LeaderLoop, LoopDeps } from '../../controller/loop.ts'
import type { LoopWriter, WriteWork } from '../../controller/writer.ts'
import { incrementCounter } from '../../metrics/instruments.ts'
import { lastHeldVersions } from '../../gate/predecessors.ts'
import { nodesById } from '../../state/nodes-by-id.ts'
import { hasNewState } from '../../state/task-status.ts'
import { Reconciler } from '../../controller/reconciler.ts'
import type { ReadTx, StoreChange, Tx } from '../../state/store/types.ts'
import { saveService } from '../../revisions/history.ts'
import { deleteService } from '../../state/delete-service.ts'
import { advance, type RolloutChanges } from './advance.ts'
import { obsoleteTasks } from './hook.ts'
import { isBaked } from './canary.ts'
import { compareConnections } from './connections.ts'
import type { ConnectionComparison } from '../../../services/release/traffic.ts'
import { hasRoutedCanary, ResponseSampler } from './response-sampler.ts'
import { waitsForMember } from './group-wait.ts'
import type { ServiceTasks } from './input.ts'
import { referencedService } from '../../state/name-binding.ts'
import { stopTask } from '../../gate/stop.ts'
import { restoreFilesAfter, restoreFilesOf } from './returning-files.ts'
import { isExecuting } from '../../../services/release/migrations.ts'
import { placeOf } from '../../state/slot-place.ts'
import { hasRoomAfterStop, haveWritersStopped, stopsForSteps } from './step-data.ts'
import { codec } from '../../../proto/codec.ts'

const AUTHOR = 'loop:rollouts'
const DEBOUNCE_MS = 20
/** Limits the wait for connection counts, so that an unresponsive node cannot block a canary. */
const USAGE_TIMEOUT_MS = 3_000

/** The limit for a service and its job. The rest of the transaction is needed for a revision. */
const TOGETHER_MAX_BYTES = 1024 * 1024

const services = codec(v1.Service)

/**
 * Runs `advance` for services that have a rollout in progress, and removes hook jobs whose service
 * is gone. While no rollout is in progress, the loop only inspects services that change.
 */
export function rollouts(deps: LoopDeps & AgentStreamDeps): LeaderLoop {
  const { store, clock, random, log } = deps
  /** IDs of services that have a rollout in progress, and IDs of hook jobs. */
  const open = new Set<string>()
  const jobs = new Set<string>()
  /** IDs of services whose task with mounts has just ended, and may have been a migration. */
  const ended = new Set<string>()
  /** The counts of the baked canaries, by service ID. Undefined while the nodes are queried. */
  const connections = new Map<string, ConnectionComparison | undefined>()
  /** Samplers of the canaries that receive requests through routes, by service ID. */
  const samplers = new Map<string, ResponseSampler>()

  const note = (service: Service): void => {
    const { id, rollout } = service
    if (rollout && isRolloutInProgress(rollout)) open.add(id)
    else open.delete(id)
    if (!isBaked(service, clock.now())) connections.delete(id)
    if (!samplers.get(id)?.isFor(service)) samplers.delete(id)
    if (hasRoutedCanary(service) && !samplers.has(id))
      samplers.set(id, new ResponseSampler(deps, service))
    if (rollout && rollout.hookOf !== '') jobs.add(id)
  }

  const notice = (change: StoreChange): boolean => {
    if (change.kind === 'service') {
      const { before, after } = change
      const wasOpen = open.size > 0
      if (after) note(after)
      else {
        open.delete(before?.id ?? '')
        if (jobs.delete(before?.id ?? '')) return open.size > 0
        return jobs.size > 0 || open.size > 0
      }
      return open.size > 0 || (wasOpen && jobs.size > 0)
    }
    if (change.kind === 'node')
      return (
        open.size > 0 &&
        jobs.size > 0 &&
        change.before?.status?.state !== change.after?.status?.state
      )
    if (change.kind !== 'task') return false
    const { before, after } = change
    if (
      before?.spec?.container?.mounts.length &&
      isExecuting(before) &&
      !(after && isExecuting(after))
    ) {
      ended.add(before.serviceId)
      return true
    }
    // A hook's task may be created after its rollout has ended.
    if (!before && jobs.has(after?.serviceId ?? '')) return true
    if (open.size === 0) return false
    if (before?.status?.error !== after?.status?.error) return true
    if (before?.status?.container?.health !== after?.status?.container?.health) return true
    return hasNewState(before, after) || before?.groupWait !== after?.groupWait
  }

  const work: WriteWork<string, RolloutChanges | undefined> = {
    subject: id => ({ kind: 'service', id }),
    change: (tx, id) => {
      const service = tx.get('service', id)
      const { hookOf = '' } = service?.rollout ?? {}
      if (!service || hookOf !== '') {
        const owner = tx.get('service', hookOf)
        if (!owner) deleteService(tx, id)
        else if (service) cancelObsolete(tx, service, owner, clock.now())
        return undefined
      }
      const plan = advance({
        ...withTasks(tx, service),
        nodes: nodesById(tx),
        find: name => {
          // This also finds hook jobs. The caller checks that such a job belongs to the service.
          const isDependency = service.spec?.rollout?.dependsOn.some(each => each.service === name)
          const found = isDependency
            ? referencedService(tx, service, name)
            : tx.byName('service', name)[0]
          return found && withTasks(tx, found)
        },
        holdsUp: other => waitsForMember(tx, other.service, id),
        givesWay: () => lastHeldVersions(tx.list('service')).has(id),
        firstSlot: spec => placeOf(tx, service, spec, ''),
        stepData: {
          stopsForSteps: () => stopsForSteps(tx, service),
          hasRoomAfterStop: step => hasRoomAfterStop(tx, service, step),
          haveWritersStopped: () => haveWritersStopped(tx, service),
        },
        newId: () => newId(random),
        connections: connections.get(id),
        responses: samplers.get(id)?.counts,
        nowMs: clock.now(),
      })
      writeChanges(tx, service, withinTransactionLimit(service, plan), deps.clock.now())
      return plan
    },
  }

  const compare = async (service: Service, tasks: readonly Task[]): Promise<void> => {
    connections.set(service.id, undefined)
    const lastSample = samplers.get(service.id)?.sample()
    const comparison = compareConnections(service, tasks, (nodeId, question) =>
      withTimeout(
        clock,
        USAGE_TIMEOUT_MS,
        "the node's connection counts",
        queryNode(deps, nodeId, { kind: 'usage', usage: question }),
      ),
    )
    const [result] = await Promise.all([comparison, lastSample])
    if (!connections.has(service.id)) return
    connections.set(service.id, result)
    loop.trigger()
  }

  /** Starts the samples that are due, and returns the time at which the next one is due. */
  const sampleResponses = (): number | undefined => {
    let dueInMs = Infinity
    for (const [id, sampler] of samplers) {
      if (!open.has(id)) samplers.delete(id)
      else if (sampler.dueInMs > 0) dueInMs = Math.min(dueInMs, sampler.dueInMs)
      else
        detach(
          log,
          'canary sample',
          sampler.sample().finally(() => loop.trigger()),
        )
    }
    return dueInMs < Infinity ? clock.now() + Math.ceil(dueInMs) : undefined
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    const ids = [...ended]
    if (ids.length > 0)
      await writer.all(ids, {
        subject: id => ({ kind: 'service', id }),
        change: (tx, id) => restoreFilesAfter(tx, id),
      })
    for (const id of ids) ended.delete(id)
    const baked = store.view(tx =>
      [...open].flatMap(id => {
        const service = connections.has(id) ? undefined : tx.get('service', id)
        return service && isBaked(service, clock.now()) ? [withTasks(tx, service)] : []
      }),
    )
    for (const { service, tasks } of baked)
      detach(log, 'canary comparison', compare(service, tasks))
    let dueAtMs = sampleResponses()
    for await (const done of writer.write([...open, ...jobs], work))
      for (const { value } of done) {
        if (value?.dueAtMs !== undefined) dueAtMs = Math.min(dueAtMs ?? Infinity, value.dueAtMs)
        if (value?.service) countVerdict(deps, value.service)
      }
    return dueAtMs
  }

  const loop = new Reconciler(deps, {
    name: 'rollouts',
    debounceMs: DEBOUNCE_MS,
    notice,
    reset: () => {
      open.clear()
      jobs.clear()
      connections.clear()
    },
    scan: tx => tx.list('service').forEach(note),
    pass,
  })
  return loop
}

/**
 * Logs and counts the result of a rollout that has ended.
 * @param service the service immediately after a transition
 */
export function countVerdict({ registry, log }: LoopDeps, service: Service): void {
  const { verdict, message } = rolloutOf(service)
  if (verdict === RolloutVerdict.ROLLOUT_OPEN) return
  const result = verdict === RolloutVerdict.ROLLOUT_PROMOTED ? 'promoted' : 'reverted'
  incrementCounter(registry, 'skein_rollouts_total', { result })
  log.info('rollout finished', { service: displayName(service), result, message })
}

function withTasks(tx: ReadTx, service: Service): ServiceTasks {
  return { service, tasks: tx.tasksOfService(service.id) }
}

function writeChanges(
  tx: Tx,
  before: Service,
  { service, job, stop }: RolloutChanges,
  nowMs: number,
): void {
  if (service && endsCanaryPhase(before, service)) requireCanary(tx, before)
  if (service) saveService(tx, service, AUTHOR)
  if (service) restoreFilesOf(tx, before)
  if (job) saveService(tx, job, AUTHOR)
  for (const task of stop) {
    if (!isTerminal(observedState(task)))
      tx.update(
        'task',
        stopTask(
          task,
          { cause: 'request' },
          { nowMs, spec: tx.get('service', task.serviceId)?.spec },
        ),
      )
  }
}

/**
 * Stops a superseded hook that has not started. Its node may have started it since its last report,
 * so such a container gets a hook's time limit to finish.
 */
function cancelObsolete(tx: Tx, job: Service, owner: Service, nowMs: number): void {
  const stop = { cause: 'request', finishWithinMs: HOOK_LIMIT_MS } as const
  for (const task of obsoleteTasks(withTasks(tx, job), owner))
    tx.update('task', stopTask(task, stop, { nowMs }))
}

function endsCanaryPhase({ rollout }: Service, after: Service): boolean {
  const phase = RolloutPhase.ROLLOUT_CANARY
  return rollout?.phase === phase && after.rollout?.phase !== phase
}

/**
 * Makes the transaction depend on the canary tasks, so that the canary is re-evaluated if one of
 * those tasks fails before the commit.
 */
function requireCanary(tx: Tx, { id, rollout }: Service): void {
  for (const task of tx.tasksOfService(id))
    if (isCanarySlot(rollout, task.slot) && isDesired(task)) tx.require('task', task.id)
}

/**
 * A service has up to two large specs, and its hook's job has a third, so the two may not fit in
 * one transaction. The service is then written first, because it has to record that the hook may
 * have run. That write triggers the next pass, which creates the job.
 */
function withinTransactionLimit(before: Service, changes: RolloutChanges): RolloutChanges {
  const { service, job } = changes
  if (!service || !job) return changes
  if (services.encode(service).length + services.encode(job).length <= TOGETHER_MAX_BYTES)
    return changes
  const [had, has] = [rolloutOf(before), rolloutOf(service)]
  const isRecorded = had.stage === has.stage && had.reason?.code === RolloutCode.HOOK_RUNNING
  return isRecorded ? { ...changes, service: undefined } : { ...changes, job: undefined }
}
