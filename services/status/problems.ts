// Lists everything that needs attention. `skein status` and the console show this list.
import type { Annotations, CertificateListing, ListRoutesResponse } from '../../proto/index.ts'
import { byId } from '../../runtime/collections.ts'
import { naturalCompare } from '../format/natural.ts'
import { stacksOfLabels } from '../model/compose-project.ts'
import { displayName, nodeName } from '../model/object-names.ts'
import { backupFindings, volumeFindings } from './backups.ts'
import { certificateFinding, routeCheck } from './domains.ts'
import { nodeFindings } from './nodes.ts'
import { type Finding, type Problem, problemOf, type StatusState } from './problem.ts'
import { spreadCheck } from './spread.ts'
import { containerFinding, serviceFinding } from './workloads.ts'

/** The facts that are not stored, or that the manager derives from several objects. */
export interface StatusFacts {
  readonly nowMs: number
  /** Whether the state is in etcd, so that the managers need no quorum. */
  readonly oneSuffices: boolean
  readonly routes: ListRoutesResponse
  readonly certificates: readonly CertificateListing[]
}

type Findings = readonly (Finding | false | undefined)[]

interface OwnedObject {
  readonly id: string
  readonly owner?: string
  readonly spec: { readonly annotations: Annotations | null } | null
}

/** @returns critical problems first, and otherwise the causes before their effects */
export function problemsOf(state: StatusState, facts: StatusFacts): readonly Problem[] {
  const { nowMs, routes } = facts
  const nodes = byId(state.list('node'))
  const problems: Problem[] = []
  const add = (kind: string, id: string, name: string, stack: string, findings: Findings): void => {
    for (const each of findings) if (each) problems.push(problemOf({ kind, id, name, stack }, each))
  }
  const addEach = <T extends OwnedObject>(
    kind: string,
    objects: readonly T[],
    find: (object: T) => Findings,
  ): void => {
    for (const each of objects) add(kind, each.id, displayName(each), stackOf(each), find(each))
  }
  for (const [node, findings] of nodeFindings(state, facts))
    add('node', node.id, nodeName(node), '', findings)
  for (const { id, caError, backup } of state.list('cluster'))
    add('cluster', id, CLUSTER_NAME, '', [
      caError !== '' && { ...CA_FAILING, output: [caError] },
      ...backupFindings(backup ? [backup] : [], () => 'skein cluster backup'),
    ])
  addEach('network', state.list('network'), ({ blockedBy }) => [
    blockedBy !== '' && {
      code: 'blocked',
      message: `is stuck: ${blockedBy}`,
      remedy: 'remove the network, or a network whose addresses it needs; see: skein network ls',
    },
  ])
  addEach('volume', state.list('volume'), volumeFindings)
  const failing = new Set<string>()
  const checkSpread = spreadCheck(state, nodes)
  addEach('service', state.list('service'), service => {
    const finding = serviceFinding(state, service, nodes, nowMs)
    if (finding) failing.add(service.id)
    const { contentProblem = '' } = service
    return [
      finding ?? checkSpread(service),
      contentProblem !== '' && {
        code: 'content-copies-missing',
        message: `is missing copies: ${contentProblem}`,
        remedy: 'restore or add a node with free disk space; see: skein node ls',
      },
    ]
  })
  addEach('container', state.list('container'), each => [containerFinding(state, each, nodes)])
  const stacksByHost = new Map<string, string>()
  const checkRoute = routeCheck(state, routes.nodes, failing)
  for (const route of routes.routes) {
    const owner = state.get('service', route.ownerId) ?? state.get('container', route.ownerId)
    const stack = owner ? stackOf(owner) : ''
    stacksByHost.set(route.host, stacksByHost.get(route.host) ?? stack)
    add('route', route.id, route.id, stack, [checkRoute(route)])
  }
  for (const listing of facts.certificates) {
    const host = listing.certificate?.id ?? ''
    const stack = stacksByHost.get(host) ?? ''
    add('certificate', host, host, stack, [certificateFinding(listing, nowMs)])
  }
  return problems.sort((a, b) => naturalCompare(a.severity, b.severity))
}

export const CLUSTER_NAME = 'The cluster'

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
