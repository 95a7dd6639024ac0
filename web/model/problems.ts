// Lists the problems that need attention, most severe first. Each is a sentence that starts with
// the affected object.
import type { ConsoleRows } from '../../proto/console.ts'
import { type Node, NodeState, Reachability, type VolumeBackup } from '../../proto/index.ts'
import { namesText } from '../../services/format/route-status.ts'
import {
  type BrokenPath,
  brokenPathRemedy,
  brokenPaths,
  sortedNodeNames,
} from '../../services/model/broken-paths.ts'
import { nameOf, nodeName, specName } from '../../services/model/object-names.ts'
import { tolerance } from '../../services/model/quorum.ts'
import { backupsOf, destinationName } from '../../services/model/backup-destinations.ts'
import { displayStateOf, isWanted, type DisplayState } from './display-state.ts'
import type { ServiceView } from './service.ts'
import { count } from './text.ts'
import { span } from './time.ts'

export interface Problem {
  readonly look: DisplayState
  readonly subject: string
  readonly href: string
  /**
   * The rest of the sentence that describes the problem, following the name of the affected object.
   */
  readonly text: string
  /** The time of the problem's latest event, or 0 if unknown. */
  readonly atMs: number
  /** Set if the affected object is a service. */
  readonly serviceId?: string
  /** The last log lines of the affected container. */
  readonly lines?: readonly string[]
  /** For a crash-looping container, the stack that permissions are checked against. */
  readonly owner?: string
}

export interface ClusterOverview {
  readonly nowMs: number
  readonly nodes: readonly Node[]
  readonly services: readonly ServiceView[]
  readonly tasks: readonly ConsoleRows['task'][]
  readonly networks: readonly ConsoleRows['network'][]
  readonly volumes: readonly ConsoleRows['volume'][]
  readonly cluster: ConsoleRows['cluster'] | undefined
  /** Whether the state is in etcd, so that the managers need no quorum. Undefined if unknown. */
  readonly oneSuffices?: boolean | undefined
  /** The problems of routes and certificates. */
  readonly domains?: readonly Problem[]
}

const RANK: readonly DisplayState[] = ['failed', 'lost', 'waiting']

export function problemsOf(input: ClusterOverview): readonly Problem[] {
  const { cluster, services, networks, volumes } = input
  const found = [
    ...hostProblems(input),
    ...brokenPaths(input.nodes).map(pathProblem),
    // Tasks on an unreachable node are reported as part of that node's problem.
    ...services.filter(({ look }) => look === 'failed' || look === 'waiting').map(serviceProblem),
    ...services.flatMap(({ id, name, service: { contentProblem } }) =>
      contentProblem
        ? problem('waiting', name, `#/services/${id}`, `is missing copies: ${contentProblem}`)
        : [],
    ),
    ...input.tasks.flatMap(task => containerProblem(task, input)),
    ...networks
      .filter(({ blockedBy }) => blockedBy !== '')
      .map(each => problem('failed', nameOf(each), '#/networks', `is stuck: ${each.blockedBy}`)),
    ...volumes.flatMap(volumeProblem),
    ...backupProblem('The cluster state', cluster?.backup),
    ...(input.domains ?? []),
  ]
  if (cluster && cluster.caError !== '')
    found.push(
      problem(
        'failed',
        'The certificate authority',
        '#/managers',
        `is failing: ${cluster.caError}`,
      ),
    )
  return found.toSorted((a, b) => RANK.indexOf(a.look) - RANK.indexOf(b.look))
}

const problem = (
  look: DisplayState,
  subject: string,
  href: string,
  text: string,
  atMs = 0,
): Problem => ({
  look,
  subject,
  href,
  text,
  atMs,
})

/** Reports at most one problem for each host, even if both its agent and its manager are lost. */
function hostProblems(input: ClusterOverview): readonly Problem[] {
  const { nodes, oneSuffices } = input
  const voters = nodes.filter(({ manager }) => manager && !manager.learner)
  const lost = voters.filter(({ manager }) => manager?.reachability === Reachability.UNREACHABLE)
  const { spare } = tolerance(voters.length, voters.length - lost.length, oneSuffices)
  const isKnown = oneSuffices !== undefined
  const outlook = isKnown ? `; ${toleranceNote(spare, oneSuffices)}` : ''
  return nodes.flatMap(node => {
    const [own] = nodeProblem(node, input)
    if (!lost.includes(node)) return own ?? []
    const isSilent = own?.look === 'lost' || (own && node.status?.state === NodeState.SUSPECT)
    const text = isSilent ? own.text : `is unreachable${own ? ` and ${own.text}` : ''}`
    const look = isKnown && spare <= 0 ? 'failed' : (own?.look ?? 'waiting')
    const subject = `Manager ${nodeName(node)}`
    return problem(look, subject, own?.href ?? '#/managers', text + outlook, own?.atMs)
  })
}

function toleranceNote(spare: number, oneSuffices: boolean): string {
  if (spare > 0) return `the cluster tolerates ${count(spare, 'more manager failure')}`
  if (oneSuffices) return `${spare < 0 ? 'no' : 'only one'} manager is left`
  return spare < 0
    ? 'the cluster has lost quorum and cannot accept changes'
    : 'one more manager failure would cause a loss of quorum'
}

function nodeProblem(node: Node, { nowMs, tasks }: ClusterOverview): readonly Problem[] {
  const name = nodeName(node)
  const { state = 0, message = '', sinceMs = 0 } = node.status ?? {}
  const say = (look: DisplayState, text: string): readonly Problem[] => [
    problem(look, name, `#/nodes/${node.id}`, text, sinceMs),
  ]
  const since = sinceMs === 0 ? '' : ` for ${span(nowMs - sinceMs)}`
  const why = message === '' ? '' : `: ${message}`
  if (state === NodeState.DOWN || state === NodeState.DISCONNECTED) {
    const there = tasks.filter(task => task.nodeId === node.id && isWanted(task)).length
    const left = there === 0 ? '' : `; ${count(there, 'task')} may still be running there`
    return say(
      'lost',
      `has been ${state === NodeState.DOWN ? 'down' : 'disconnected'}${since}${why}${left}`,
    )
  }
  if (state === NodeState.SUSPECT)
    return say('waiting', `has not responded${since}; its tasks have not been rescheduled yet`)
  if (state === NodeState.UNABLE) return say('failed', `is unable to start tasks${why}`)
  const { problem: proxyProblem } = node.description?.proxy ?? {}
  if (proxyProblem) return say('failed', `has a proxy problem: ${proxyProblem}`)
  const { certificateExpiresAtMs: endMs } = node
  if (endMs > 0 && endMs < nowMs) return say('failed', 'has an expired certificate')
  const { failed, startedAtMs } = node.drain ?? {}
  const stayed = 'has a drain that stopped, because a volume could not be moved'
  return failed ? [problem('waiting', name, `#/nodes/${node.id}`, stayed, startedAtMs)] : []
}

function pathProblem(path: BrokenPath): Problem {
  const from = namesText(sortedNodeNames(path.from))
  const text = `cannot be reached from ${from} over the overlay network; ${brokenPathRemedy(path)}`
  return problem('failed', nodeName(path.to), `#/nodes/${path.to.id}`, text)
}

function serviceProblem({ id, name, look, sentence, atMs }: ServiceView): Problem {
  return { ...problem(look, name, `#/services/${id}`, sentence, atMs), serviceId: id }
}

/** A stopped container is a problem only if it has used up its restarts. */
function containerProblem(
  task: ConsoleRows['task'],
  { nodes }: ClusterOverview,
): readonly Problem[] {
  const { standalone, crashes, container } = task
  if (!standalone || container === '' || !isWanted(task)) return []
  if (
    displayStateOf(
      task,
      nodes.find(({ id }) => id === task.nodeId),
    ) !== 'failed'
  )
    return []
  const exit = standalone.lastExit && ` (${standalone.lastExit})`
  const loop =
    container === 'exited'
      ? `has failed after ${count(crashes, 'restart')} and will not be restarted again`
      : `is crash-looping: restarted ${crashes} times`
  const text = crashes > 0 ? loop + exit : `is ${container === 'running' ? 'unhealthy' : container}`
  const href = `#/containers/${standalone.id}`
  const { lastLines: lines, owner } = standalone
  return [{ ...problem('failed', task.name, href, text), lines, ...(crashes > 0 && { owner }) }]
}

function volumeProblem(volume: ConsoleRows['volume']): readonly Problem[] {
  const { spec, move } = volume
  const name = `Volume ${specName(spec)}`
  return move && move.error !== ''
    ? [problem('failed', name, '#/volumes', `could not be restored: ${move.error}`)]
    : backupsOf(volume).flatMap((backup, _, all) =>
        backupProblem(
          all.length > 1 ? `${name} (${destinationName(volume, backup)})` : name,
          backup,
        ),
      )
}

function backupProblem(name: string, backup?: VolumeBackup | null): readonly Problem[] {
  if (backup?.error && !backup.cancelled)
    return [problem('failed', name, '#/backups', `could not be backed up: ${backup.error}`)]
  const late = 'has not been backed up for twice its backup interval'
  return backup?.late ? [problem('waiting', name, '#/backups', late)] : []
}
