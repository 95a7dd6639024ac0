// Lists everything that needs attention. `skein status` and the console show this list.
import type {
  Annotations,
  CertificateListing,
  ListRoutesResponse,
  Volume,
} from '../../proto/index.ts'
import { byId } from '../../runtime/collections.ts'
import { shellQuote } from '../../runtime/text.ts'
import type { StoreTables } from '../kinds/tables.ts'
import { recreateCommand, stacksOfLabels } from '../project/compose-project.ts'
import { displayName, nameOf, nodeName } from '../kinds/object-names.ts'
import {
  type BackupGap,
  backupFindings,
  backupGapFinding,
  copyConflictFinding,
  volumeFindings,
} from './backups.ts'
import { storedRecords } from '../data/databases.ts'
import { stoppedCopyFinding } from './copies.ts'
import { sharedDatabaseFinding } from './databases.ts'
import { certificateFinding, routeCheck } from './domains.ts'
import { encryptionFinding } from './encryption.ts'
import { linkFinding, retryFinding } from './git.ts'
import { keptPortFinding } from './handovers.ts'
import { type NewerData, newerDataFinding, newerDataText } from './migrations.ts'
import { nodeFindings } from './nodes.ts'
import { type Finding, type Problem, problemOf, type StatusState } from './problem.ts'
import { producerOf } from '../data/job-output.ts'
import { jobOutputFindings, setAsideFinding } from './set-aside.ts'
import { spreadCheck } from './spread.ts'
import { retirementFinding, rolledBackFinding } from './updates.ts'
import { containerFinding } from './containers.ts'
import { serviceFinding } from './services.ts'
import { killedProcessFinding } from './memory.ts'
import { outdatedFinding } from './outdated.ts'
import { outdatedOptionsFinding } from './volume-options.ts'
import { restoreFinding, withDataRollback, withUndo } from './checkpoints.ts'
import { closedPortFinding, portFinding } from './ports.ts'

/** The facts that are not stored, or that the manager derives from several objects. */
export interface StatusFacts {
  readonly nowMs: number
  /** Whether the state is in etcd, so that the managers need no quorum. */
  readonly oneSuffices: boolean
  readonly routes: ListRoutesResponse
  readonly certificates: readonly CertificateListing[]
  /** Returns why a group cannot spare the tasks that use the volume, or ''. */
  readonly groupWaitOf: (volume: Volume) => string
  readonly backupGapsOf: (volume: Volume) => readonly BackupGap[]
  readonly volumePasswordOf: (volume: Volume) => Finding | undefined
  readonly clusterPassword: Finding | undefined
  /** Returns the command that undoes the service's failed release with its data, or ''. */
  readonly undoOf: (service: StoreTables['service']) => string
  readonly newerData: readonly NewerData[]
  readonly newerFilesOf: (service: StoreTables['service']) => Finding | undefined
  readonly migrationWaitOf: (link: StoreTables['link']) => Finding | undefined
}

type Findings = readonly (Finding | false | undefined)[]

interface OwnedObject {
  readonly id: string
  readonly owner?: string
  readonly spec: { readonly annotations: Annotations | null } | null
}

/**
 * Yields the problems of one object at a time, causes before their effects. The state may change
 * between objects, so that a caller can divide a large cluster into time slices.
 */
export function* problemsOf(state: StatusState, facts: StatusFacts): Generator<readonly Problem[]> {
  const { nowMs, routes } = facts
  const nodes = byId(state.list('node'))
  for (const [node, findings] of nodeFindings(state, facts))
    yield problemsFrom('node', node.id, nodeName(node), '', findings)
  for (const { id, caError, backup, drill } of state.list('cluster'))
    yield problemsFrom('cluster', id, CLUSTER_NAME, '', [
      drill && DRILL,
      caError !== '' && { ...CA_FAILING, output: [caError] },
      ...backupFindings(backup ? [backup] : [], () => 'skein cluster backup'),
      facts.clusterPassword,
    ])
  yield* problemsOfKind(state, 'network', network => [
    encryptionFinding(network, nodes),
    network.blockedBy !== '' && {
      code: 'blocked',
      message: `is stuck: ${network.blockedBy}`,
      remedy: 'remove the network, or a network whose addresses it needs; see: skein network ls',
    },
  ])
  const restoredAtMs = state.list('cluster')[0]?.restores.at(-1)?.atMs ?? 0
  const jobOutputs = jobOutputFindings(state)
  yield* problemsOfKind(state, 'volume', each => [
    copyConflictFinding(each, nodes, restoredAtMs),
    outdatedOptionsFinding(each, nodes),
    ...volumeFindings(each, facts.groupWaitOf, nowMs),
    backupGapFinding(facts.backupGapsOf(each)),
    facts.volumePasswordOf(each),
    !jobOutputs.has(producerOf(each) ?? '') && setAsideFinding(state, each, nowMs),
  ])
  for (const stack of state.list('stack'))
    yield problemsFrom('stack', stack.id, displayName(stack), displayName(stack), [
      restoreFinding(stack, nowMs),
      stoppedCopyFinding(state, stack),
    ])
  const failing = new Set<string>()
  const reporting = [...nodes.values()].filter(node => node.description?.networkProblems.length)
  const checkSpread = spreadCheck(state, nodes)
  yield* problemsOfKind(state, 'service', service => {
    const tasks = state.tasksOfService(service.id)
    const advised = (found: Finding | undefined): Finding | undefined =>
      found && withDataRollback(found, service, tasks, facts.undoOf)
    const finding = advised(serviceFinding(state, service, nodes, nowMs))
    if (finding) failing.add(service.id)
    const { contentProblem = '' } = service
    const data = facts.newerData.find(({ serviceId }) => serviceId === service.id)
    const rollback = data ? newerDataFinding(data) : advised(rolledBackFinding(service, nowMs))
    const isReportedByLink = rollback && state.byName('link', service.owner).some(linkFinding)
    return [
      finding ?? (isReportedByLink ? undefined : rollback) ?? checkSpread(service),
      // The data may be why the service is failing.
      finding && data && !isReportedByLink && rollback,
      facts.newerFilesOf(service),
      jobOutputs.get(nameOf(service)),
      portFinding(service, reporting),
      !finding && closedPortFinding(service, tasks, nodes, nowMs),
      sharedDatabaseFinding(service, tasks, nodes, storedRecords(state, service.id)),
      outdatedFinding(tasks, nodes),
      retirementFinding(service, nowMs) ?? keptPortFinding(state, service, nowMs),
      killedProcessFinding(tasks, nodes),
      contentProblem !== '' && {
        code: 'content-copies-missing',
        message: `is missing copies: ${contentProblem}`,
        remedy: 'restore or add a node with free disk space; see: skein node ls',
      },
    ]
  })
  yield* problemsOfKind(state, 'container', each => {
    const task = state.get('task', each.taskId)
    return [
      containerFinding(state, each, nodes) ?? (task && killedProcessFinding([task], nodes)),
      Boolean(each.outdatedFile) && {
        code: 'file-outdated',
        message: `mounts an older copy of ${each.outdatedFile}, which has changed on another node`,
        remedy: `recreate the container from that node, for example with: ${recreateCommand(each.spec?.annotations?.labels)}`,
      },
      task && outdatedFinding([task], nodes),
    ]
  })
  const stacksByHost = new Map<string, string>()
  const checkRoute = routeCheck(state, routes.nodes, failing)
  for (const route of routes.routes) {
    const owner = state.get('service', route.ownerId) ?? state.get('container', route.ownerId)
    const stack = owner ? stackOf(owner) : ''
    stacksByHost.set(route.host, stacksByHost.get(route.host) ?? stack)
    yield problemsFrom('route', route.id, route.id, stack, [checkRoute(route)])
  }
  for (const listing of facts.certificates) {
    const host = listing.certificate?.id ?? ''
    const stack = stacksByHost.get(host) ?? ''
    yield problemsFrom('certificate', host, host, stack, [certificateFinding(listing, nowMs)])
  }
  for (const link of state.list('link'))
    yield problemsFrom('link', link.id, displayName(link), displayName(link), [
      linkFindingWithData(link, facts),
      facts.migrationWaitOf(link) ?? retryFinding(link, nowMs),
    ])
  for (const channel of state.list('channel'))
    yield problemsFrom('channel', channel.id, displayName(channel), '', [
      channel.failingSinceMs > 0 && {
        code: 'alert-channel-failing',
        message: 'cannot deliver alerts',
        remedy: `skein alert channel test ${shellQuote(displayName(channel))}`,
        output: [channel.error],
        sinceMs: channel.failingSinceMs,
      },
    ])
}

function linkFindingWithData(link: StoreTables['link'], facts: StatusFacts): Finding | undefined {
  const finding = linkFinding(link)
  const data = facts.newerData.find(({ stack }) => stack === displayName(link))
  if (!finding || !data) return finding
  const message = `${finding.message}; ${newerDataText(data)}`
  return { ...finding, message, remedy: withUndo(finding.remedy, data.undo) }
}

function* problemsOfKind<K extends 'network' | 'volume' | 'service' | 'container'>(
  state: StatusState,
  kind: K,
  find: (object: StoreTables[K]) => Findings,
): Generator<readonly Problem[]> {
  for (const { id } of state.list(kind)) {
    const object = state.get(kind, id)
    if (object) yield problemsFrom(kind, id, displayName(object), stackOf(object), find(object))
  }
}

function problemsFrom(
  kind: string,
  id: string,
  name: string,
  stack: string,
  findings: Findings,
): readonly Problem[] {
  return findings.flatMap(each => (each ? problemOf({ kind, id, name, stack }, each) : []))
}

export const CLUSTER_NAME = 'The cluster'

const DRILL: Finding = {
  code: 'drill',
  message:
    'is a drill: backups, alerts, certificate orders, Git links and job schedules are disabled',
  remedy:
    'start services with skein stack start NAME; for a real recovery, restore without --drill',
}

const CA_FAILING: Finding = {
  code: 'ca-failing',
  message: 'cannot sign node certificates',
  remedy: 'check the external certificate authority that skein info lists',
}

/** The owner of an object that is in no stack is its own name. */
function stackOf(object: OwnedObject): string {
  const [labelled] = stacksOfLabels(object.spec?.annotations?.labels ?? {})
  return labelled ?? (object.owner === displayName(object) ? '' : (object.owner ?? ''))
}
