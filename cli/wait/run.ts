// Waits until services have converged, shows the progress, and reports problems as a Failure.
import {
  type Explanation,
  RolloutPhase,
  type Schedule,
  type Service,
  type Task,
  TaskState,
  WaitReason,
} from '../../proto/index.ts'
import { displayName } from '../../services/kinds/object-names.ts'
import { rolloutText } from '../../services/release/rollout.ts'
import { isManual } from '../../services/schedule/manual.ts'
import { updateWait } from '../../services/wait/stored.ts'
import { appliedAtMs, taskName } from '../../services/task/task.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Exit, Failure } from '../failure.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import { elapsedText } from '../output/ago.ts'
import { type Display, canRedraw, PASSING_MS } from '../output/progress.ts'
import { explanationLines } from '../output/explanation.ts'
import { namesText } from '../../services/format/counted.ts'
import { BlockedFailure } from './blocked.ts'
import type { ServiceWaitGroup } from './wait-group.ts'
import { type ConvergenceProgress, checkConvergence } from './converge.ts'
import { hasExitedEarly } from '../../services/task/early-exit.ts'
import { failureReason } from '../../services/release/failure-text.ts'
import type { ServiceFeed } from './feed.ts'
import { EMPTY_WAIT_HISTORY, type WaitHistory } from './memory.ts'
import type { WaitGoal } from './outcome.ts'
import { waitLimitMs } from './poll.ts'
import { RevisionWaitFailure } from './revision-failure.ts'
import type { ServiceSnapshot } from './view.ts'
import { errorExcerpt } from '../../services/logs/crash-output.ts'
import { waitText } from '../../services/wait/wait.ts'
import { serviceWaits, watchWait } from '../../services/status/waits.ts'
import { byId } from '../../runtime/collections.ts'
import { startOrderWait } from '../../services/stack/order.ts'
import { rollbackCommand } from '../../services/release/rollback-command.ts'

/**
 * Maximum delay between convergence checks. Some outcomes, such as a timeout or the end of the
 * stability period, depend only on elapsed time.
 */
const EVALUATE_MS = 200

export interface WaitOptions {
  /**
   * The wait timeout. By default there is no timeout on a terminal, and a 10-minute timeout
   * otherwise.
   */
  readonly timeoutMs?: number | undefined
  /**
   * `restore` is the update that ends a rollback with data. Only its checkpoint can undo it.
   * `watch` is an earlier command's update, which can still fail.
   */
  readonly action: WaitGoal['action'] | 'restore' | 'watch'
  /**
   * The group of services that are starting together, including this one. Omitted for a single
   * service.
   */
  readonly companions?: ServiceWaitGroup
  readonly awaitsWatch?: boolean
  readonly feed: ServiceFeed
}

/**
 * Waits for one service to converge.
 * @returns the service, unless it is waiting for a promotion
 * @throws Failure with the appropriate exit code and suggested commands for showing more details
 */
export async function waitForService(
  context: CommandContext,
  api: Api,
  display: Display,
  service: Service,
  options: WaitOptions,
): Promise<Service | undefined> {
  const { clock, interrupt } = context
  const { feed } = options
  const isAttended = canRedraw(context)
  const goal: WaitGoal = {
    serviceId: service.id,
    version: service.meta?.version ?? 0,
    action: options.action === 'restore' || options.action === 'watch' ? 'update' : options.action,
    isAttended,
    written: service,
    awaitsWatch: options.awaitsWatch === true,
  }
  const name = displayName(service)
  const startMs = clock.monotonic()
  const limitMs = waitLimitMs(context, options.timeoutMs)
  let memory: WaitHistory = EMPTY_WAIT_HISTORY
  let last: ConvergenceProgress | undefined
  let explained = ''
  for (;;) {
    if (interrupt.aborted) throw interrupted(name, goal.action)
    const snapshot = feed.snapshot(service.id)
    if (snapshot !== undefined) {
      const seen = checkConvergence(goal, memory, snapshot, clock.monotonic())
      memory = seen.memory
      const { service: now } = snapshot
      const waits = now === undefined ? '' : rolloutText(now, isAttended ? clock.now() : undefined)
      const order = now && startOrderWait(now, snapshot.tasks, clock.now())
      const note = waits || (order ? waitText(order) : '')
      last = note === '' ? seen.progress : { ...seen.progress, note, isNotePassing: true }
      display.show(service.id, last)
      options.companions?.noteHealth(name, last.outcome.kind === 'failed', clock.monotonic())
      if (last.outcome.kind === 'done') {
        const tookMs = clock.monotonic() - startMs
        options.companions?.up(service.id, clock.monotonic(), lastStartMs(snapshot))
        const isUnchanged = options.action === 'keep' || options.action === 'watch'
        const wasUp = isUnchanged && tookMs < PASSING_MS
        const verdict = wasUp ? '' : verdictOf(now, goal.action)
        if (!context.isBrief || !wasUp)
          display.print(
            now?.spec?.schedule
              ? `${name}: ${triggerText(name, now.spec.schedule)}`
              : `${name}: ${last.running} of ${last.wanted} in ${elapsedText(tookMs)}${verdict}`,
          )
        return now
      }
      if (last.outcome.kind === 'awaitingPromotion') {
        options.companions?.awaitsPromotion(service.id)
        display.print(`${name}: ${now?.rollout?.message}`)
        display.print(
          `to continue: skein service promote ${name} (or: skein service revert ${name})`,
        )
        return undefined
      }
      const names = new NodeNameLookup(snapshot.nodes)
      // The update of another service may free a port, an address or room only in its last step.
      const mayRecover =
        last.outcome.kind === 'failed' &&
        (last.outcome.isRetried === true || last.outcome.exit === Exit.UNPLACEABLE) &&
        options.companions?.mayRecover(
          service.id,
          clock.monotonic(),
          last.outcome.isRetried && last.outcome.task ? appliedAtMs(last.outcome.task) : undefined,
        ) === true
      if (last.outcome.kind === 'failed' && !mayRecover) {
        options.companions?.failed(service.id, last.outcome.exit)
        throw await failed(api, last, names, now ?? service, options.action)
      }
      const isWaiting = now !== undefined && awaitsOthers(now, options, clock.monotonic())
      const exit = options.companions?.waits(service.id, isWaiting)
      if (exit === Exit.DONE) {
        display.print(`${name} ${waits}`)
        return undefined
      }
      if (exit !== undefined) throw blocked(now ?? service, waits || last.note, exit, options)
      if (last.stuck !== undefined && explained !== last.stuck.id) {
        explained = last.stuck.id
        const explanation = await explain(api, last.stuck)
        if (explanation !== undefined) display.print(explanationLines(explanation).join('\n'))
      }
    }
    const passedMs = clock.monotonic() - startMs
    if (passedMs >= limitMs) throw timedOut(name, last, passedMs, waitLines(snapshot, clock.now()))
    await feed.changed(service.id, Math.min(EVALUATE_MS, limitMs - passedMs))
  }
}

function triggerText(name: string, schedule: Schedule): string {
  return isManual(schedule)
    ? `ready; to run it: skein job run ${name}`
    : `scheduled for "${schedule.cron}"`
}

/** The runs of a scheduled job are not part of a deploy. */
function lastStartMs({ service, tasks }: ServiceSnapshot): number {
  if (service?.spec?.schedule) return 0
  return tasks.reduce((last, { status }) => Math.max(last, status?.runningAtMs ?? 0), 0)
}

/**
 * Returns the rollout result to append to the final progress line. Returns an empty string if no
 * rollout phase has passed or the service was not changed.
 */
function verdictOf(service: Service | undefined, action: WaitGoal['action']): string {
  const { passed = [], message = '' } = service?.rollout ?? {}
  return passed.length === 0 || action === 'keep' ? '' : `; ${message}`
}

function interrupted(name: string, action: WaitGoal['action']): Failure {
  const what =
    action === 'create' || action === 'keep' ? 'is still starting' : 'is still being updated'
  return new Failure(`interrupted: ${name} ${what} in the background`, {
    exit: Exit.INTERRUPTED,
    next: [`skein service ps ${name}`, `skein why ${name}`],
  })
}

/** Builds the error for a service that cannot continue, because others have failed. */
function blocked(service: Service, waits: string, exit: Exit, options: WaitOptions): Failure {
  const name = displayName(service)
  // The stored wait may still describe a failed dependency as running.
  const failing = (service.spec?.rollout?.dependsOn ?? [])
    .map(each => each.service)
    .filter(each => options.companions?.isFailing(each))
  const text = failing.length > 0 ? `is waiting for ${namesText(failing)}` : waits
  return new BlockedFailure(`${name} ${text}`, { exit, next: [`skein why ${name}`] })
}

/** Describes the first of the service's waits. The others usually have the same cause. */
function waitLines(snapshot: ServiceSnapshot | undefined, nowMs: number): readonly string[] {
  if (!snapshot?.service) return []
  const { service, tasks, nodes } = snapshot
  const wait = serviceWaits(service, tasks, byId(nodes), nowMs)[0] ?? watchWait(service, nowMs)
  return wait ? [waitText(wait, nowMs)] : []
}

function timedOut(
  name: string,
  last: ConvergenceProgress | undefined,
  passedMs: number,
  waits: readonly string[],
): Failure {
  const isStuck = last?.stuck !== undefined || last?.hasStuckHook === true
  const missing = (last?.lines ?? []).filter(line => line.mark !== 'good').slice(0, 5)
  const count = last === undefined ? '' : ` (${last.running} of ${last.wanted})`
  const isWatched = last?.outcome.kind === 'waiting' && last.outcome.isWatched
  const state = isWatched ? 'is still being watched after' : 'did not converge within'
  return new Failure(`${name} ${state} ${elapsedText(passedMs)}${count}`, {
    exit: isStuck ? Exit.UNPLACEABLE : Exit.TIMEOUT,
    why: [...missing.map(line => `${line.name} ${line.text}`), ...waits],
    next: [
      `the managers keep trying; for details, run: skein why ${name}`,
      `skein service ps ${name}`,
    ],
  })
}

async function failed(
  api: Api,
  progress: ConvergenceProgress,
  names: NodeNameLookup,
  service: Service,
  action: WaitOptions['action'],
): Promise<Failure> {
  const [name, rollback] = [displayName(service), rollbackCommand(service)]
  if (progress.outcome.kind !== 'failed') throw new Error('expected a failed outcome')
  const { exit, reason, task, logLines = [], verdict, hookJob } = progress.outcome
  if (exit === Exit.UNPLACEABLE) {
    const explanation = task === undefined ? undefined : await explain(api, task)
    const fallback = task?.status?.error || progress.note
    return new Failure(reason, {
      exit,
      why: explanation === undefined ? [fallback] : explanationLines(explanation),
      next: [
        `skein why ${name}`,
        ...((action === 'update' || action === 'watch') && service.previousSpec
          ? [`to roll back: ${rollback}`]
          : []),
        ...(action === 'create' ? [`to remove the service: skein service rm ${name}`] : []),
      ],
    })
  }
  const why = task === undefined ? lastLines(logLines) : taskWhy(task, names)
  const canUndo = !verdict?.isFirstRevision && action !== 'restore'
  const next = hookJob
    ? [`skein logs ${hookJob}`, `skein service ps --no-trunc ${hookJob}`]
    : nextSteps(name, exit, task, canUndo ? rollback : undefined)
  if (!verdict) return new Failure(reason, { exit, why, next })
  const { failure, serving = '', inspect } = verdict
  const details = {
    exit,
    why: failure ? [failure, ...why] : why,
    next: inspect ? next.with(0, inspect) : next,
  }
  return new RevisionWaitFailure(reason, details, serving)
}

const EARLY_EXIT_ADVICE =
  'to run the command only once, set restart: "no" in the compose file or pass --restart-condition none; if it is a server, run it in the foreground'

/** Describes why a task failed: the reason, exit code, node and last log lines. */
export function taskWhy(task: Task, names: NodeNameLookup): readonly string[] {
  const container = task.status?.container
  const where = task.nodeId === '' ? '' : ` on ${names.of(task.nodeId)}`
  const reason = failureReason(task)
  const code = container?.exitCode ?? 0
  const exit = code === 0 || reason.includes(String(code)) ? '' : ` (exit code ${code})`
  const log = container?.lastLogLines ?? []
  const advice = hasExitedEarly(task) ? [EARLY_EXIT_ADVICE] : []
  return [`${names.ofTask(task)}${where}: ${reason}${exit}`, ...lastLines(log), ...advice]
}

function lastLines(log: readonly string[]): readonly string[] {
  return log.length === 0
    ? []
    : ['last log lines:', ...errorExcerpt(log, 10).map(line => `  ${line}`)]
}

/** @param rollback the command that undoes the update, if there is an earlier revision */
export function nextSteps(
  name: string,
  exit: Exit,
  task: Task | undefined,
  rollback?: string,
): readonly string[] {
  const inspect = inspectionStep(name, task)
  if (exit === Exit.PAUSED || exit === Exit.ROLLBACK_FAILED) {
    return [
      inspect,
      `skein service resume ${name}`,
      ...(rollback ? [rollback] : []),
      `or update the service again: skein service update … ${name}`,
    ]
  }
  return [inspect, `skein service ps --no-trunc ${name}`]
}

/**
 * Returns the suggested next step for diagnosing a failure. A task has logs only if its container
 * was created.
 */
function inspectionStep(name: string, task: Task | undefined): string {
  const status = task?.status
  const { imageId = '', imageDigest = '' } = task?.spec?.container ?? {}
  if (status?.reason === 'image' && imageId !== '' && imageDigest === '')
    return 'the image was built in the cluster, and no registry has it; to build it again, run: skein deploy'
  if (status?.reason === 'image')
    return 'check the image name and tag; for a private registry, run docker login and retry with --with-registry-auth'
  if (status?.reason === 'other-platform')
    return "use an image that was built for the node's platform"
  if (!task || status?.state === TaskState.REJECTED) return `skein service ps ${name}`
  return `skein logs ${taskName(task)}`
}

/**
 * Requests a scheduling explanation for a task. Falls back to the stored explanation if the request
 * fails, so that the original failure is always shown.
 */
async function explain(api: Api, task: Task): Promise<Explanation | undefined> {
  try {
    const { explanation } = await api.control.explainTask({ id: task.id })
    return explanation ?? undefined
  } catch {
    return task.explanation ?? undefined
  }
}

/** Whether the service cannot get further for as long as another one has failed. */
function awaitsOthers(service: Service, { companions }: WaitOptions, nowMs: number): boolean {
  const { reason, subject = '' } = updateWait(service) ?? {}
  return (
    service.rollout?.phase === RolloutPhase.ROLLOUT_WAITING ||
    reason === WaitReason.WAIT_JOINT_STOP ||
    (reason === WaitReason.WAIT_GROUP && companions?.isFailingMember(subject, nowMs) === true)
  )
}
