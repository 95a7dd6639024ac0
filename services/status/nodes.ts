// The problems of nodes, managers and the paths between nodes.
import {
  type Node,
  NodeAvailability,
  NodeRole,
  NodeState,
  Reachability,
} from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { namesText, pluralize } from '../format/counted.ts'
import { dueText } from '../format/route-status.ts'
import {
  type BrokenPath,
  brokenPathRemedy,
  brokenPaths,
  sortedNodeNames,
} from '../net/broken-paths.ts'
import { nodeReference } from '../node/node.ts'
import { nodeName } from '../kinds/object-names.ts'
import { tolerance } from '../node/quorum.ts'
import { hasProcess, isRunnable, isStandalone } from '../task/task.ts'
import { type Finding, REPORT_AFTER_MS, type StatusState } from './problem.ts'
import { shortageFinding } from './memory.ts'
import {
  isAbsentSurvivor,
  isHeldByRestore,
  restoreHoldWait,
  SURVIVOR_REMEDY,
} from '../node/restore-hold.ts'
import { waitCause } from '../wait/wait.ts'
import { checkpointSpaceAdvice } from './checkpoints.ts'
import { copySpaceAdvice } from './copies.ts'
import { setAsideSpaceAdvice } from './set-aside.ts'
import { nodeNetworkProblems } from '../net/problems.ts'

const REJOIN_HINT =
  '; if the managers have new addresses, run on it: skein swarm join --rejoin --token TOKEN ADDRESS'
const EXPIRING_MS = 7 * 86_400_000
/** A certificate is normally renewed long before only this share of its lifetime is left. */
const EXPIRING_SHARE = 0.1

export function nodeFindings(
  state: StatusState,
  { nowMs, oneSuffices }: { readonly nowMs: number; readonly oneSuffices: boolean },
): readonly (readonly [Node, readonly (Finding | false | undefined)[]])[] {
  const nodes = state.list('node')
  const paths = Map.groupBy(brokenPaths(nodes), ({ to }) => to.id)
  const voters = nodes.filter(({ manager }) => manager && !manager.learner)
  const lost = voters.filter(({ manager }) => manager?.reachability === Reachability.UNREACHABLE)
  const { spare } = tolerance(voters.length, voters.length - lost.length, oneSuffices)
  return nodes.map(node => {
    const name = shellQuote(nodeReference(node, state.byName('node', nodeName(node))))
    const absence = absenceFinding(state, node, name)
    // A host is one problem, even if both its agent and its manager are lost.
    const own = lost.includes(node) ? lostManagerFinding(absence, spare, oneSuffices) : absence
    if (absence || isAbsent(node)) return [node, [own]]
    return [
      node,
      [
        own,
        ...hostFindings(state, node, name, nowMs),
        shortageFinding(node),
        natFinding(state, node, name),
        networkFinding(node),
        newerContainersFinding(node, name),
        leftContainersFinding(state, node, name),
        promotionFinding(node, name, nowMs),
        pathFinding(paths.get(node.id)),
      ],
    ]
  })
}

function isAbsent({ status }: Node): boolean {
  return status?.state === NodeState.DOWN || status?.state === NodeState.DISCONNECTED
}

function absenceFinding(state: StatusState, node: Node, name: string): Finding | undefined {
  const { message = '', sinceMs = 0 } = node.status ?? {}
  if (!isAbsent(node) && node.status?.state !== NodeState.SUSPECT) return undefined
  const tasks = state.tasksOnNode(node.id).filter(isRunnable).length
  const isHeld = isHeldByRestore(node)
  // A drained worker may be shut down for maintenance.
  if (node.spec?.availability === NodeAvailability.DRAIN && tasks === 0 && !node.manager && !isHeld)
    return undefined
  const hold = restoreHoldWait(nodeReference(node, state.byName('node', nodeName(node))))
  const remedy = isHeld
    ? hold.override
    : isAbsentSurvivor(node)
      ? SURVIVOR_REMEDY
      : `start the host and its daemon (systemctl start skein)${node.status?.leftBehind ? REJOIN_HINT : ''}`
  if (!isAbsent(node)) {
    const message = 'is not responding; its tasks have not been rescheduled yet'
    return { code: 'node-unresponsive', message, remedy, sinceMs, tasks }
  }
  const left = tasks === 0 ? '' : `; ${pluralize(tasks, 'task')} may still be running there`
  const demote = node.manager ? `skein node demote ${name}, then ` : ''
  return {
    code: 'node-down',
    message: isHeld
      ? `is ${waitCause(hold)}; its containers keep running, cut off from the connected nodes, and the surviving nodes on its networks wait for it`
      : `is down${message && `: ${message}`}${left}`,
    remedy: `${remedy}; if it is gone for good, run: ${demote}skein node rm ${name}`,
    sinceMs,
    tasks,
  }
}

function lostManagerFinding(own: Finding | undefined, spare: number, isEtcd: boolean): Finding {
  const finding = own ?? {
    code: 'manager-unreachable',
    message: 'is unreachable as a manager',
    remedy: 'skein manager status',
  }
  if (spare > 0) {
    const outlook = `the cluster tolerates ${pluralize(spare, 'more manager failure')}`
    return { ...finding, message: `${finding.message}; ${outlook}` }
  }
  const outlook = isEtcd
    ? 'only one manager is left'
    : 'one more manager failure would cause a loss of quorum'
  return { ...finding, severity: 'critical', message: `${finding.message}; ${outlook}` }
}

function hostFindings(
  state: StatusState,
  { id, status, description, drain, certificateExpiresAtMs: expiresAtMs }: Node,
  name: string,
  nowMs: number,
): readonly (Finding | false)[] {
  const { proxy, diskPressure = '' } = description ?? {}
  const validityMs = state.cluster().spec?.certificateValidityMs || Infinity
  const isExpiring = expiresAtMs - nowMs < Math.min(EXPIRING_MS, validityMs * EXPIRING_SHARE)
  return [
    status?.state === NodeState.UNABLE && {
      code: 'node-unable',
      message: `is unable to start tasks: ${status.message}`,
      remedy: `on ${name}, run: skein doctor`,
      sinceMs: status.sinceMs,
    },
    diskPressure !== '' && {
      code: 'node-disk-pressure',
      message: `accepts no new tasks: ${diskPressure}`,
      remedy: `free up disk space on ${name}${copySpaceAdvice(state, id)}${checkpointSpaceAdvice(state, id)}${setAsideSpaceAdvice(state, id)}`,
    },
    Boolean(proxy?.problem) && {
      code: 'proxy-failing',
      message: proxy?.running ? 'cannot apply the latest routes' : 'cannot start its proxy',
      remedy: proxy?.next ? `on ${name}: ${proxy.next}` : 'skein proxy status',
      output: [proxy?.problem ?? ''],
    },
    expiresAtMs > 0 &&
      isExpiring && {
        code: 'node-certificate-expiring',
        message:
          expiresAtMs < nowMs
            ? 'has an expired certificate'
            : `has not renewed its certificate, which expires ${dueText(expiresAtMs, nowMs)}`,
        remedy: `on ${name}, look for the cause in: journalctl -u skein`,
        expiresAtMs,
      },
    drain?.failed === true && {
      code: 'drain-stopped',
      message: 'has a drain that stopped, because a volume could not be moved',
      remedy: `skein node drain --move-data ${name}; to cancel, run: skein node drain --cancel ${name}`,
      sinceMs: drain.startedAtMs,
    },
  ]
}

function natFinding(state: StatusState, node: Node, name: string): Finding | undefined {
  if (!node.description?.natMissing || node.status?.state !== NodeState.NODE_READY) return undefined
  if (!state.tasksOnNode(node.id).some(isRunnable)) return undefined
  return {
    code: 'node-nat-missing',
    message:
      "has lost Docker Engine's NAT rules, so its containers cannot reach external addresses",
    remedy: `on ${name}, run: skein doctor`,
  }
}

function networkFinding(node: Node): Finding | undefined {
  const output = nodeNetworkProblems(node)
  // A node that is unable to start tasks reports that cause.
  if (output.length === 0 || node.status?.state !== NodeState.NODE_READY) return undefined
  const message = 'cannot apply its network configuration'
  return { code: 'node-network-failing', message, remedy: 'skein net doctor', output }
}

function newerContainersFinding({ description }: Node, name: string): Finding | undefined {
  if (!description?.newerContainers) return undefined
  return {
    code: 'node-newer-containers',
    message: 'has stopped service containers that are newer than the restored backup',
    remedy: `inspect them on the engine of ${name}, deploy what is missing again, and then run there: docker rm ${description.newerContainers}`,
  }
}

/** The message has no names, because a user who may see the node may not see its containers. */
function leftContainersFinding(state: StatusState, node: Node, name: string): Finding | undefined {
  if (node.spec?.availability !== NodeAvailability.DRAIN) return undefined
  const tasks = state
    .tasksOnNode(node.id)
    .filter(task => isStandalone(task) && isRunnable(task) && hasProcess(task)).length
  if (tasks === 0) return undefined
  return {
    code: 'drain-incomplete',
    message: `is drained, but still runs ${pluralize(tasks, 'standalone container')}`,
    remedy: `stop or recreate each one; to list them, run: skein node drain --dry-run ${name}`,
    tasks,
  }
}

function promotionFinding(node: Node, name: string, nowMs: number): Finding | undefined {
  const { spec, manager, meta } = node
  if (spec?.role !== NodeRole.MANAGER || (manager && !manager.learner)) return undefined
  if (nowMs - (meta?.updatedAtMs ?? nowMs) < REPORT_AFTER_MS) return undefined
  return {
    code: 'manager-not-joined',
    message: 'was promoted, but has not joined the managers and does not count towards the quorum',
    remedy: `check that the leader can reach the manager port of ${name}, and run: skein manager status`,
  }
}

function pathFinding(paths: readonly BrokenPath[] = []): Finding | undefined {
  if (!paths[0]) return undefined
  const nodes = sortedNodeNames(paths.flatMap(({ from }) => from))
  const message = `cannot be reached from ${namesText(nodes)} over the overlay network`
  return { code: 'path-broken', message, remedy: brokenPathRemedy(paths[0]), nodes }
}
