// The output of `why --format json`. See docs/reference/json-output.md.
import pLimit from 'p-limit'
import type { Explanation, Node, NodeVerdict, Service, Task, Wait } from '../../proto/index.ts'
import { byId } from '../../runtime/collections.ts'
import { brokenPaths, pathsToTasks, sortedNodeNames } from '../../services/net/broken-paths.ts'
import { updateStateName } from '../../services/kinds/enum-names.ts'
import { displayName, nodeName } from '../../services/kinds/object-names.ts'
import { effectiveService, rolloutText } from '../../services/release/rollout.ts'
import { failedTask, servingText, failureCause } from '../../services/release/serving-text.ts'
import { shutdownDelayText } from '../../services/task/shutdown.ts'
import { isTerminal, observedState, stateName, taskName } from '../../services/task/task.ts'
import { pauseText } from '../../services/release/update.ts'
import { hasFallenBack } from '../../services/release/working-revision.ts'
import { watchEndMs } from '../../services/release/working-revision.ts'
import { countReplicas } from '../../services/status/replicas.ts'
import type { Api } from '../connection.ts'
import { unlessMissing } from '../failure.ts'
import { timeReport } from '../output/report.ts'
import { earlyExits } from '../../services/task/early-exit.ts'
import { type SlotView, slotsOf } from '../wait/view.ts'
import { NodeNameLookup } from './lookup.ts'
import { scalingObject } from '../../services/docker/swarm/scaling.ts'
import { describeWait, waitText } from '../../services/wait/wait.ts'
import { backgroundWaits, serviceWaits } from '../../services/status/waits.ts'
import { checkpointsOf } from './stack-checkpoints.ts'

/** Maximum number of slots to explain. The leader evaluates every node for each of them. */
const SLOTS_MAX = 100
const CONCURRENCY = 4

/** After a fallback, a slot is as it should be if it runs the working revision. */
export function explainedSlots(
  service: Service,
  tasks: readonly Task[],
  nodes: readonly Node[],
): readonly SlotView[] {
  return slotsOf({
    service: hasFallenBack(service) ? effectiveService(service) : service,
    tasks,
    nodes,
  })
}

/** Returns an earlier task of the slot that shows why the slot is not running. */
export function earlierFailure(slot: SlotView, task: Task | undefined): Task | undefined {
  const failed =
    earlyExits(slot.current)[0] ??
    slot.current.find(
      other =>
        other !== task && isTerminal(observedState(other)) && (other.status?.error ?? '') !== '',
    )
  return failed === task ? undefined : failed
}

export async function whyTaskReport(
  api: Api,
  task: Task | undefined,
  nodes: readonly Node[],
): Promise<object> {
  if (!task) return { Service: null, Slots: [], OmittedSlots: 0 }
  const names = new NodeNameLookup(nodes)
  const slot = {
    Name: taskName(task),
    Task: taskReport(task, names),
    EarlierFailure: null,
    Explanation: await explain(api, task),
  }
  return { Service: null, Slots: [slot], OmittedSlots: 0 }
}

export async function whyServiceReport(
  api: Api,
  service: Service,
  nodes: readonly Node[],
  nowMs: number,
): Promise<object> {
  const { tasks } = await api.control.listTasks({ serviceId: service.id })
  const names = new NodeNameLookup(nodes)
  const count = countReplicas(service, tasks, byId(nodes))
  const slots = explainedSlots(service, tasks, nodes).toSorted(
    (a, b) => Number(a.isDone) - Number(b.isDone),
  )
  const explained = await pLimit(CONCURRENCY).map(slots.slice(0, SLOTS_MAX), async slot => {
    const task = slot.current[0] ?? slot.newest
    const failed = slot.isDone ? undefined : earlierFailure(slot, task)
    return {
      Name: slot.name,
      Task: task ? taskReport(task, names) : null,
      EarlierFailure: failed ? taskReport(failed, names) : null,
      Explanation: task ? await explain(api, task) : null,
    }
  })
  const serving = servingText(
    service,
    tasks.filter(task => !names.isLost(task.nodeId)),
    (await checkpointsOf(api, service)).undo,
  )
  const [cause, watchEnd] = [failedTask(service, tasks), watchEndMs(service)]
  return {
    Service: {
      ID: service.id,
      Name: displayName(service),
      Running: count.running,
      Desired: count.desired,
      Completed: count.completed,
      UpdateState: service.updateStatus ? updateStateName(service.updateStatus.state) : '',
      UpdateMessage: pauseText(service) || (service.updateStatus?.message ?? ''),
      Rollout: rolloutText(service, nowMs) || (service.rollout?.message ?? ''),
      BlockedBy: service.blockedBy,
      Waits: [
        ...serviceWaits(service, tasks, byId(nodes), nowMs),
        ...backgroundWaits(service, nowMs),
      ]
        .slice(0, SLOTS_MAX)
        .map(waitReport),
      ...(serving !== '' && {
        FailedUpdate: {
          Cause: failureCause(service, tasks),
          Serving: serving,
          Task: cause ? taskReport(cause, names) : null,
        },
      }),
      ...(watchEnd !== undefined && { WatchedUntil: timeReport(watchEnd) }),
      ...(service.spec?.autoscale && { Autoscaling: scalingObject(service) }),
      BrokenPaths: pathsToTasks(brokenPaths(nodes), tasks).map(({ from, to, port }) => ({
        From: sortedNodeNames(from),
        To: nodeName(to),
        Port: port,
      })),
    },
    Slots: explained,
    OmittedSlots: slots.length - explained.length,
  }
}

function waitReport(wait: Wait): object {
  return {
    Reason: describeWait(wait.reason).code,
    Subject: wait.subject,
    Deadline: timeReport(wait.deadlineMs),
    Override: wait.override,
    Message: waitText(wait),
  }
}

function taskReport(task: Task, names: NodeNameLookup): object {
  const { status, move } = task
  const state = observedState(task)
  const hasExited = isTerminal(state) && (status?.container?.containerId ?? '') !== ''
  return {
    ID: task.id,
    Node: names.of(task.nodeId),
    NodeDown: names.isLost(task.nodeId),
    State: stateName(state),
    DesiredState: stateName(task.desiredState),
    Since: timeReport(status?.observedAtMs ?? 0),
    Error: status?.error ?? '',
    ExitCode: hasExited ? (status?.container?.exitCode ?? null) : null,
    LastLogLines: status?.container?.lastLogLines ?? [],
    ShutdownDelay: shutdownDelayText(task),
    Move: move && { To: names.of(move.nodeId), Reason: move.reason, Abandoned: move.givenUp },
  }
}

/** Returns null if the task was deleted in the meantime. */
async function explain(api: Api, { id }: Task): Promise<object | null> {
  const explanation = (await unlessMissing(api.control.explainTask({ id })))?.explanation
  return explanation ? explanationReport(explanation) : null
}

function explanationReport(explanation: Explanation): object {
  const { nodes, scores, closest, suggestions } = explanation
  return {
    Summary: explanation.summary,
    RootCause: explanation.rootCause,
    Nodes: nodes.map(verdict => ({
      Node: nodeOf(verdict),
      Fits: verdict.fits,
      Failures: verdict.failures.map(({ filter, reason }) => ({ Filter: filter, Reason: reason })),
    })),
    ClosestNode: closest ? nodeOf(closest) : '',
    Scores: scores.map(score => ({
      Node: nodeOf(score),
      Parts: score.parts.map(({ name, value }) => ({ Name: name, Value: value })),
    })),
    DecidedBy: explanation.decidedBy,
    Suggestions: suggestions.map(each => ({ Command: each.command, WouldPlace: each.wouldPlace })),
    Notes: explanation.notes,
  }
}

function nodeOf({ hostname, nodeId }: Pick<NodeVerdict, 'hostname' | 'nodeId'>): string {
  return hostname || nodeId
}
