import { make } from '../../../proto/codec.ts'
import {
  EndpointMode,
  type Mount,
  type Node,
  NodeState,
  RestartCondition,
  RolloutCode,
  type RolloutHook,
  RolloutPhase,
  type Service,
  type ServiceSpec,
  type Task,
  TaskState,
  v1,
  VolumeLocality,
} from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { isAnonymousMount } from '../../../services/data/kept-volumes.ts'
import { COMMAND_LABEL, FORCE_LABEL } from '../../../services/task/commands.ts'
import { OBJECT_NAME_MAX } from '../../../services/kinds/names.ts'
import { displayName, nameOf, nodeName } from '../../../services/kinds/object-names.ts'
import { reasonOf } from '../../../services/release/rollout-text.ts'
import { HOOK_LIMIT_MS } from '../../../services/release/rollout.ts'
import {
  exitCodeOf,
  isIgnoredFailure,
  isRunnable,
  isTerminal,
  isUnschedulable,
  observedState,
} from '../../../services/task/task.ts'
import type { RolloutStep } from './machine.ts'
import type { ServiceTasks } from './input.ts'
import { ignoredErrorText, isExecuting } from '../../../services/release/migrations.ts'
import { rolloutOf } from '../../../services/release/rollout-record.ts'

export type HookKind = 'before' | 'after'

/** How long the orchestrator is given to create the task of a new run. */
const TASK_CREATION_MS = 10_000

export function hookName(service: Service, kind: HookKind): string {
  return derivedName(service, kind)
}

/** Appends a suffix to the service's name, which is shortened if necessary. */
export function derivedName(service: Service, suffix: string): string {
  const name = nameOf(service)
  return `${name.slice(0, OBJECT_NAME_MAX - suffix.length - 1).replace(/[-_]+$/, '')}-${suffix}`
}

/**
 * Returns a job that runs a hook with a service's container. The job never receives traffic,
 * because it has no ports or aliases. It inherits only the stack label.
 * @param earlier the job that ran the service's previous hook of this name, if any
 */
export function hookJob(
  service: Service,
  name: string,
  hook: RolloutHook,
  earlier: Service | undefined,
  { nowMs, newId }: { readonly nowMs: number; readonly newId: () => string },
): Service {
  const { rollout, spec } = service
  const run = {
    number: rollout?.number ?? 0,
    phase: RolloutPhase.ROLLOUT_UPDATING,
    hookOf: service.id,
    startedAtMs: nowMs,
    sinceMs: nowMs,
  }
  return {
    ...(earlier ?? make(v1.Service, { id: newId() })),
    owner: service.owner,
    ignoresFailure: service.ignoresHookFailure === true,
    spec: spec && hookSpec(spec, name, hook),
    jobStatus: {
      iteration: earlier ? (earlier.jobStatus?.iteration ?? 0) + 1 : 0,
      lastExecutionMs: nowMs,
    },
    rollout: make(v1.Rollout, run),
  }
}

/**
 * Returns the mounts of a command that uses a slot's data. On another node, it would get an empty
 * volume, which would replace the slot's copy. An anonymous volume has no copies, and its locality
 * tells whether the command's output is kept.
 */
export function borrowedMounts(mounts: readonly Mount[]): readonly Mount[] {
  return mounts.map(mount =>
    isAnonymousMount(mount) ? mount : { ...mount, volumeLocality: VolumeLocality.REQUIRED },
  )
}

function hookSpec(spec: ServiceSpec, name: string, hook: RolloutHook): ServiceSpec {
  const { task, annotations } = spec
  const container = task?.container ?? null
  const labelsOf = (labels: Readonly<Record<string, string>> = {}): Record<string, string> =>
    labels[STACK_LABEL] === undefined ? {} : { [STACK_LABEL]: labels[STACK_LABEL] }
  const job = make(v1.ServiceSpec, {
    annotations: { name, labels: labelsOf(annotations?.labels) },
    replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
    endpoint: { mode: EndpointMode.DNSRR },
  })
  return {
    ...job,
    ...(spec.priority ? { priority: spec.priority } : {}),
    task: task && {
      ...task,
      container: container && {
        ...container,
        args: hook.command,
        // Other containers resolve a task's host name, so it would attract the service's traffic.
        hostname: '',
        labels: {
          ...labelsOf(container.labels),
          [COMMAND_LABEL]: 'true',
          ...(hook.force && { [FORCE_LABEL]: 'true' }),
        },
        healthcheck: make(v1.Healthcheck, { test: ['NONE'] }),
        // A hook uses a replica's copy of each volume, so it must not ask for a separate copy.
        mounts: container.mounts.map(({ volumeShared, ...mount }) =>
          volumeShared ? { ...mount, volumeShared } : mount,
        ),
      },
      networks: task.networks.map(network => ({
        ...network,
        aliases: [],
        addresses: [],
        ipv6Addresses: [],
        mac: '',
      })),
      resources: hook.limits
        ? { ...make(v1.ResourceRequirements, {}), limits: hook.limits }
        : task.resources,
      // Never restart a hook, because the original task may still be running on a lost node.
      restart: make(v1.RestartPolicy, { condition: RestartCondition.NONE }),
      placement: task.placement && { ...task.placement, maxReplicasPerNode: 0 },
    },
  }
}

/**
 * If the hook has timed out, `stop` lists the tasks to stop.
 * @param obstacle why the run cannot end, if that is known
 */
export function hookResult(
  job: ServiceTasks,
  hook: RolloutHook,
  nowMs: number,
  obstacle = '',
): RolloutStep & { readonly stop?: readonly Task[] } {
  const { service, tasks } = job
  const name = displayName(service)
  const startedAtMs = service.rollout?.startedAtMs ?? 0
  const own = tasks.filter(task => task.jobIteration === (service.jobStatus?.iteration ?? 0))
  const ended = own.find(task => isTerminal(observedState(task)))
  if (ended && observedState(ended) === TaskState.COMPLETE) {
    const tookMs = Math.max(0, (ended.status?.appliedAtMs ?? nowMs) - startedAtMs)
    const durationMs = Math.round(tookMs / 1_000) * 1_000
    return { kind: 'pass', reason: reasonOf(RolloutCode.HOOK_SUCCEEDED, { durationMs }) }
  }
  if (ended && isIgnoredFailure(ended)) {
    const detail = `${name} ${ignoredErrorText(ended)}`
    return { kind: 'pass', reason: reasonOf(RolloutCode.REASON_TEXT, { detail }) }
  }
  if (ended) {
    const { container, error, message = '' } = ended.status ?? {}
    const fields = { name, exitCode: exitCodeOf(ended), detail: error || message }
    const reason = reasonOf(RolloutCode.HOOK_FAILED, fields)
    return { kind: 'fail', reason, logLines: container?.lastLogLines }
  }
  const durationMs = hookLimitMs(hook)
  const detail = obstacle || (own[0]?.status?.error ?? '')
  const deadlineMs = startedAtMs + durationMs
  if (nowMs < deadlineMs) {
    const fields = {
      name,
      detail,
      deadlineMs,
      ...(own.some(cannotBePlaced) && { unschedulable: true }),
    }
    return { kind: 'wait', reason: reasonOf(RolloutCode.HOOK_RUNNING, fields), dueAtMs: deadlineMs }
  }
  const reason = reasonOf(RolloutCode.HOOK_TIMED_OUT, { name, durationMs, detail })
  return { kind: 'fail', reason, stop: own.filter(isRunnable) }
}

/** A task that joins another service's namespaces is scheduled soon after that service is. */
function cannotBePlaced(task: Task): boolean {
  return isUnschedulable(task) && task.explanation?.rootCause !== 'joined-service'
}

/**
 * Returns the tasks of a hook's job that have not started, if their revision no longer needs them.
 * @param owner the service whose hook the job runs
 */
export function obsoleteTasks({ service, tasks }: ServiceTasks, owner: Service): readonly Task[] {
  const { open, number } = rolloutOf(owner)
  // A DNS hook's job has an owner too, but belongs to no rollout.
  const isPhase = [hookName(owner, 'before'), hookName(owner, 'after')].includes(nameOf(service))
  if (!isPhase || (open && service.rollout?.number === number)) return []
  return tasks.filter(task => isRunnable(task) && !isExecuting(task))
}

export function hookLimitMs({ timeoutMs }: RolloutHook): number {
  return timeoutMs || HOOK_LIMIT_MS
}

/** Returns why the end of a hook cannot be known, or '' if none of its tasks is on a Down node. */
export function downNodeText({ tasks }: ServiceTasks, nodes: ReadonlyMap<string, Node>): string {
  const down = tasks
    .filter(task => !isTerminal(observedState(task)))
    .map(task => nodes.get(task.nodeId))
    .find(node => node?.status?.state === NodeState.DOWN)
  if (!down) return ''
  const name = shellQuote(nodeName(down))
  return `its node ${name} is down; if it is lost for good, run: skein node rm ${name}`
}

/**
 * Returns until when to wait for the run's task to appear, or 0 if it exists. A transaction cannot
 * see a task that is still being committed, and a new run would interrupt that task.
 */
export function taskExpectedUntilMs({ service, tasks }: ServiceTasks): number {
  const hasTask = tasks.some(task => task.jobIteration === (service.jobStatus?.iteration ?? 0))
  return hasTask ? 0 : (service.rollout?.startedAtMs ?? 0) + TASK_CREATION_MS
}

export function hasUnfinishedTask({ tasks }: ServiceTasks): boolean {
  return tasks.some(
    task =>
      !isTerminal(observedState(task)) &&
      (isRunnable(task) || observedState(task) >= TaskState.ASSIGNED),
  )
}
