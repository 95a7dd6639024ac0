// The checks of routes that need the network: DNS, and what the nodes' proxies have in force.
import pLimit from 'p-limit'
import type {
  ProxyAnswer,
  RouteCounters,
  RouteNodeStatus,
  RouteStatus,
} from '../../../proto/index.ts'
import { withTimeout } from '../../../runtime/deadline.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { ANY_HOST } from '../../../services/routes/identity.ts'
import { type DnsCheck, checkDns, dnsTarget } from '../../certificates/dns-check.ts'
import { queryNode } from '../../nodes/query-node.ts'
import type { ControlDeps } from '../deps.ts'

/** The time for all checks of one kind. It is well below the clients' timeout for reads. */
const CHECKS_MS = 5_000
const CONCURRENT_LOOKUPS = 8
const HOSTS_MAX = 200
/** A node's response lists all of its routes, so only this many nodes are asked. */
export const NODES_MAX = 32

/** Checks as many of the routes' host names as the limits allow. Returns the results by name. */
export async function checkHosts(
  { store, clock, internet }: ControlDeps,
  routes: readonly RouteStatus[],
): Promise<ReadonlyMap<string, DnsCheck>> {
  const checks = new Map<string, DnsCheck>()
  if (!internet) return checks
  const target = store.view(dnsTarget)
  const hosts = [...new Set(routes.map(({ host }) => host))].filter(host => host !== ANY_HOST)
  const limit = pLimit(CONCURRENT_LOOKUPS)
  const work = limit.map(hosts.slice(0, HOSTS_MAX), async host => {
    const problem = `the DNS check of ${host} did not finish within ${CHECKS_MS / 1_000} s`
    checks.set(host, { verdict: 'unverified', addresses: [], problem })
    checks.set(host, await checkDns(internet, target, host))
  })
  await withTimeout(clock, CHECKS_MS, 'checking DNS', work).catch(() => limit.clearQueue())
  return checks
}

export function withDns(route: RouteStatus, check: DnsCheck | undefined): RouteStatus {
  if (!check) return route
  const { verdict, addresses, problem } = check
  const problems = problem === '' ? [] : [{ part: 'dns', reason: problem, next: '' }]
  return {
    ...route,
    dns: { verdict: verdict === 'unverified' ? 'unknown' : verdict, addresses },
    problems: [...route.problems, ...problems],
  }
}

/**
 * Adds a problem to each serving node whose proxy lacks one of the routes or its certificate, and
 * collects the routes' counters.
 */
export async function checkNodes(
  deps: ControlDeps,
  nodes: readonly RouteNodeStatus[],
  routes: readonly RouteStatus[],
): Promise<{ nodes: readonly RouteNodeStatus[]; counters: readonly RouteCounters[] }> {
  const ownerIds = [...new Set(routes.map(({ ownerId }) => ownerId))]
  const counters: RouteCounters[] = []
  const serving = nodes.filter(({ state, problem }) => state === 'serving' && problem === '')
  const asked = new Set(serving.slice(0, NODES_MAX))
  const problemOf = async ({ nodeId }: RouteNodeStatus): Promise<string> => {
    try {
      const query = queryNode(deps, nodeId, { kind: 'proxy', proxy: { counters: true, ownerIds } })
      const answer = await withTimeout(deps.clock, CHECKS_MS, 'the request', query)
      counters.push(...answer.counters)
      return lackOf(deps, answer, routes)
    } catch (error) {
      return `its proxy could not be queried: ${messageOf(error)}`
    }
  }
  const checked = await Promise.all(
    nodes.map(async node => (asked.has(node) ? { ...node, problem: await problemOf(node) } : node)),
  )
  return { nodes: checked, counters }
}

function lackOf(
  { store }: ControlDeps,
  answer: ProxyAnswer,
  routes: readonly RouteStatus[],
): string {
  const [ids, fingerprints] = [new Set(answer.routeIds), new Set(answer.certificateFingerprints)]
  for (const { id, host, certificate } of routes) {
    if (!ids.has(id)) return `route ${id} is not in force there yet`
    const fingerprint = certificate && store.view(tx => tx.get('certificate', host))?.fingerprint
    if (fingerprint && !fingerprints.has(fingerprint))
      return `the current certificate for ${host} is not in force there yet`
  }
  return ''
}
