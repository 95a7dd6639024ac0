import { Command } from 'commander'
import { byId } from '../../../runtime/collections.ts'
import { equal } from '../../../runtime/equal.ts'
import { type Node, type Service, type Task, TaskState, WaitReason } from '../../../proto/index.ts'
import { pluralize } from '../../../services/format/counted.ts'
import {
  brokenPathRemedy,
  brokenPaths,
  brokenPathText,
  pathsToTasks,
} from '../../../services/net/broken-paths.ts'
import { projectOfService } from '../../../services/project/compose-project.ts'
import { shutdownDelayText } from '../../../services/task/shutdown.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import { rolloutText } from '../../../services/release/rollout.ts'
import { isRunnable, isTerminal, observedState } from '../../../services/task/task.ts'
import {
  failedTask,
  rollbackAdvice,
  rollbackRisk,
  servingText,
  failureCause,
} from '../../../services/release/serving-text.ts'
import { isPaused, pauseText } from '../../../services/release/update.ts'
import { watchText } from '../../../services/release/watch-text.ts'
import { dataFinding, rolledBackText } from '../../../services/status/updates.ts'
import { countReplicas } from '../../../services/status/replicas.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { NodeNameLookup } from '../../model/lookup.ts'
import { replicasText } from '../../model/replicas.ts'
import { taskStateText, updateStateName } from '../../../services/kinds/enum-names.ts'
import { routeReports } from '../../model/route-report.ts'
import {
  earlierFailure,
  explainedSlots,
  whyServiceReport,
  whyTaskReport,
} from '../../model/why-report.ts'
import { renderObject } from '../../output/object.ts'
import { type ReportFlags, formatOption } from '../../output/report.ts'
import { ago } from '../../output/ago.ts'
import { explanationLines } from '../../output/explanation.ts'
import { routeLines } from '../../output/routes.ts'
import { linesText } from '../../output/table.ts'
import { hasExitedEarly } from '../../../services/task/early-exit.ts'
import type { SlotView } from '../../wait/view.ts'
import { taskWhy } from '../../wait/run.ts'
import { findSubject } from './why-subject.ts'
import { autoscaleLines } from '../../output/autoscale.ts'
import { retirementText } from '../../../services/status/replacement.ts'
import { waitText } from '../../../services/wait/wait.ts'
import { backgroundWaits, phaseWait, serviceWaits } from '../../../services/status/waits.ts'
import { dataRollbackFinding } from '../../../services/status/checkpoints.ts'
import { copyStop } from '../../../services/status/copies.ts'
import { encryptionWait } from '../../../services/net/encryption.ts'
import { checkpointsOf } from '../../model/stack-checkpoints.ts'
import { networkProblemLines, unavailablePorts } from '../../../services/net/problems.ts'

/**
 * Maximum number of tasks per service to explain individually. The remaining tasks usually have the
 * same explanation.
 */
const TASKS_MAX = 5

/** The other waits are part of the lines about the update, the rollout and each task. */
const UNEXPLAINED: ReadonlySet<WaitReason> = new Set([
  WaitReason.WAIT_RUN_DEPENDENCY,
  WaitReason.WAIT_TURN,
  WaitReason.WAIT_VERDICT,
  WaitReason.WAIT_RESTART_DELAY,
  WaitReason.WAIT_VOLUME_MOVE,
  WaitReason.WAIT_START_ORDER,
  WaitReason.WAIT_EARLIER_RUN,
])

/**
 * `why NAME|TASK` explains why a task is pending, why it was scheduled on its node, or why it
 * failed. It also explains the routes of a service or container.
 */
export function command(context: CommandContext): Command {
  return new Command('why')
    .description(
      'Explain why a service or task is pending, why it failed, or why it was scheduled on its node',
    )
    .argument(
      '<name|task>',
      'service name (web), task name (web.2), ID, container name or host name',
    )
    .addOption(formatOption())
    .action(async (reference: string, { format }: ReportFlags) => {
      const api = await context.connect()
      const { nodes } = await api.control.listNodes({})
      const nowMs = context.clock.now()
      const { service, task, routes } = await findSubject(api, reference)
      if (format !== undefined) {
        const report =
          (service && (await whyServiceReport(api, service, nodes, nowMs))) ??
          (await whyTaskReport(api, task, nodes))
        return context.stdout.write(
          renderObject({ ...report, Routes: routeReports(routes) }, format),
        )
      }
      const lines = [
        ...(service ? await whyService(context, api, service, nodes) : []),
        ...(task ? await whyTask(context, api, task, nodes) : []),
        ...routeLines(routes, nowMs),
      ]
      context.stdout.write(linesText(lines))
    })
}

async function whyService(
  context: CommandContext,
  api: Api,
  service: Service,
  nodes: readonly Node[],
): Promise<readonly string[]> {
  const { tasks } = await api.control.listTasks({ serviceId: service.id })
  const names = new NodeNameLookup(nodes)
  const count = replicasText(service, countReplicas(service, tasks, byId(nodes)))
  const lines = [`${displayName(service)}  ${count} running`]
  const nowMs = context.clock.now()
  const waits = serviceWaits(service, tasks, byId(nodes), nowMs)
  const { undo, restoring } = await checkpointsOf(api, service)
  const stack = projectOfService(service) || displayName(service)
  const rollback = restoring && dataRollbackFinding(stack, restoring, nowMs)
  const stop = rollback ?? (service.stopReason && copyStop(stack, service.stopReason))
  if (service.stopped)
    return [
      ...lines,
      ...waits.slice(0, TASKS_MAX).map(wait => waitText(wait, nowMs)),
      stop
        ? `its stack ${stop.message}; ${stop.remedy}`
        : `its stack is stopped; to start it: skein stack start ${stack}`,
    ]
  const status = service.updateStatus
  if (status !== null && status.state !== 0) {
    lines.push(pauseText(service) || `update ${updateStateName(status.state)}: ${status.message}`)
  }
  lines.push(...revisionLines(service, tasks, nodes, nowMs, undo))
  const rollout = rolloutLine(service, context.clock.now())
  if (rollout !== '') lines.push(`rollout: ${rollout}`)
  if (service.retirement) lines.push(`pruned: ${retirementText(service)}`)
  if (service.blockedBy !== '') lines.push(`blocked: ${service.blockedBy}`)
  const unexplained = [...waits, ...backgroundWaits(service, nowMs)]
    .filter(({ reason }) => UNEXPLAINED.has(reason))
    .slice(0, TASKS_MAX)
  lines.push(...unexplained.map(wait => waitText(wait, context.clock.now())))
  lines.push(...autoscaleLines(service, context.clock.now()))
  if (service.contentProblem) lines.push(`missing copies: ${service.contentProblem}`)
  for (const path of pathsToTasks(brokenPaths(nodes), tasks).slice(0, TASKS_MAX))
    lines.push(`broken path: ${brokenPathText(path)}`, `  next: ${brokenPathRemedy(path)}`)
  const unapplied = [
    ...unavailablePorts(service, nodes).map(({ message }) => message),
    ...networkProblemLines(nodes, tasks.filter(isRunnable)),
  ]
  lines.push(...unapplied.slice(0, TASKS_MAX))
  lines.push(...(await encryptionLines(api, tasks, nodes)))
  const slots = explainedSlots(service, tasks, nodes)
  const missing = slots.filter(slot => !slot.isDone)
  let lastPrinted: readonly string[] = []
  for (const slot of missing.slice(0, TASKS_MAX)) {
    const task = slot.current[0] ?? slot.newest
    if (task === undefined) lines.push(`${slot.name}  no task yet`)
    else {
      const [head = '', ...reasons] = await whyTask(context, api, task, nodes)
      const isSame = reasons.length > 1 && equal(reasons, lastPrinted)
      lines.push(head, ...(isSame ? ['  for the same reason'] : reasons))
      lastPrinted = reasons
    }
    const failed = earlierFailure(slot, task)
    if (failed !== undefined && failed !== failedTask(service, tasks)) {
      lines.push(
        ...taskWhy(failed, names).map((line, i) => `  ${i === 0 ? 'before: ' : ''}${line}`),
      )
    }
  }
  if (missing.length > TASKS_MAX) lines.push(`and ${missing.length - TASKS_MAX} more`)
  // All replicas are up, so explain how the running tasks were placed instead.
  if (missing.length === 0) lines.push(...(await whyPlaced(context, api, slots, nodes)))
  return lines
}

async function encryptionLines(
  api: Api,
  tasks: readonly Task[],
  nodes: readonly Node[],
): Promise<readonly string[]> {
  const ids = new Set(tasks.flatMap(task => task.networks.map(({ networkId }) => networkId)))
  if (ids.size === 0) return []
  const networks = (await api.control.listNetworks({})).networks.filter(({ id }) => ids.has(id))
  const wait = encryptionWait(networks, byId(nodes))
  return wait ? [`its networks are not fully encrypted yet: ${waitText(wait)}`] : []
}

function rolloutLine(service: Service, nowMs: number): string {
  const text = rolloutText(service, nowMs) || (service.rollout?.message ?? '')
  const wait = isPaused(service) ? undefined : phaseWait(service)
  return wait ? waitText({ ...wait, detail: text }, nowMs) : text
}

/** Describes a running watch, or why the update has failed and which revision serves. */
function revisionLines(
  service: Service,
  tasks: readonly Task[],
  nodes: readonly Node[],
  nowMs: number,
  undo: string,
): readonly string[] {
  const [names, known] = [new NodeNameLookup(nodes), byId(nodes)]
  const failure = failureCause(service, tasks)
  const failed = failedTask(service, tasks)
  const reachable = tasks.filter(task => !names.isLost(task.nodeId))
  const early = !isPaused(service) && dataFinding(service, reachable, id => known.get(id), nowMs)
  const serving = early
    ? `the service ${early.message}; ${rollbackAdvice(service, undo)}`
    : servingText(service, reachable, undo)
  const isAdvised = serving !== '' && rollbackRisk(service, reachable) !== ''
  return [
    // Without a task, the pause's own text gives the cause.
    service.rollout?.pause?.taskId && failure ? `cause: ${failure}` : '',
    ...(failed ? taskWhy(failed, names).map(line => `  ${line}`) : []),
    serving,
    undo && !isAdvised ? `if the release has damaged data, run: ${undo}` : '',
    rolledBackText(service) && service.message,
    watchText(service, nowMs),
  ].filter(Boolean)
}

async function whyPlaced(
  context: CommandContext,
  api: Api,
  slots: readonly SlotView[],
  nodes: readonly Node[],
): Promise<readonly string[]> {
  const running = slots.flatMap(
    ({ current }) => current.find(task => observedState(task) === TaskState.RUNNING) ?? [],
  )
  const lines: string[] = []
  for (const task of running.slice(0, TASKS_MAX))
    lines.push(...(await whyTask(context, api, task, nodes)))
  if (running.length > TASKS_MAX) lines.push(`and ${running.length - TASKS_MAX} more running`)
  const finished = slots.filter(({ current }) =>
    current.every(task => isTerminal(observedState(task))),
  )
  if (finished.length > 0)
    lines.push(`${pluralize(finished.length, 'task')} completed with exit code 0`)
  return lines
}

async function whyTask(
  context: CommandContext,
  api: Api,
  task: Task,
  nodes: readonly Node[],
): Promise<readonly string[]> {
  const names = new NodeNameLookup(nodes)
  const { explanation } = await api.control.explainTask({ id: task.id })
  const state = observedState(task)
  const where = task.nodeId === '' ? '' : ` on ${names.of(task.nodeId)}`
  const when = ago(task.status?.observedAtMs ?? 0, context.clock.now())
  const head = `${names.ofTask(task)}  ${taskStateText(state).toLowerCase()}${where}, ${when.toLowerCase()}`
  const lines = [head.replace(/, $/, '')]
  if (names.isLost(task.nodeId)) {
    lines.push(`  node ${names.of(task.nodeId)} is down, so the task's status may be out of date`)
  }
  if (isTerminal(state)) {
    const why = taskWhy(task, names)
    if (state !== TaskState.COMPLETE || hasExitedEarly(task))
      lines.push(...why.map(line => `  ${line}`))
  } else if (task.status?.error && !explanation?.summary.includes(task.status.error))
    lines.push(`  ${task.status.error}`)
  const leaving = shutdownDelayText(task)
  if (leaving !== '') lines.push(`  ${leaving}`)
  if (task.move !== null) {
    const { nodeId, reason, givenUp } = task.move
    const text = `${givenUp === '' ? 'moving' : 'tried to move'} to ${names.of(nodeId)}: ${reason}`
    lines.push(`  ${text}${givenUp === '' ? '' : `; move cancelled: ${givenUp}`}`)
  }
  const lastPrinted = explanation === null ? [] : explanationLines(explanation)
  lines.push(...lastPrinted.map(line => `  ${line}`))
  return lines
}
