import { sleep } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'
import { groupObject } from '../output/manager-status.ts'
import { isSameRelease, ownRelease, releaseText } from '../release.ts'
import { install } from '../remote/install.ts'
import { untilReady } from '../remote/ready.ts'
import { runRemoteScript } from '../remote/shell.ts'
import type { UpgradeTarget } from './hosts.ts'
import {
  byUpgradeOrder,
  LAG_MAX,
  quorumFaults,
  releaseOf,
  type UpgradeClusterState,
} from './plan.ts'
import { WaitReason } from '../../proto/index.ts'
import { waitOf } from '../../services/wait/wait.ts'
import { WaitReporter } from '../wait/reporter.ts'

/**
 * How long to wait for an upgraded node. A busy host can be slow to load about 100 MB of program
 * files and, on a manager, the Raft log.
 */
const READY_LIMIT_MS = 180_000
/** How long to wait for all managers to be healthy, for example after a leader election. */
const QUORUM_LIMIT_MS = 30_000
const POLL_MS = 1_000

export async function loadClusterState(
  api: Api,
): Promise<UpgradeClusterState & { readonly self: string }> {
  const { nodes, self } = await api.control.listNodes({})
  const group = groupObject(await api.control.getManagerStatus({ all: true }))
  const { volumes } = await api.control.listVolumes({})
  return { nodes, self, group, volumes }
}

/**
 * Upgrades the nodes one at a time. Before each manager, checks again that all managers are healthy
 * and which of them is the leader.
 * @throws Failure that identifies the node and the problem; the remaining nodes are left unchanged
 */
export async function upgradeNodes(
  context: CommandContext,
  api: Api,
  targets: readonly UpgradeTarget[],
  timeoutMs: number | undefined,
): Promise<void> {
  let left = targets
  for (;;) {
    if (left.some(({ node }) => node.manager !== null)) {
      const nodes = await untilManagersHealthy(context, api)
      left = left
        .flatMap(each =>
          nodes.filter(({ id }) => id === each.node.id).map(node => ({ ...each, node })),
        )
        .toSorted((a, b) => byUpgradeOrder(a.node, b.node))
    }
    const [next, ...rest] = left
    if (!next) return
    await upgradeNode(context, api, next, timeoutMs)
    left = rest
  }
}

/** @returns the current nodes */
async function untilManagersHealthy(
  context: CommandContext,
  api: Api,
): Promise<UpgradeClusterState['nodes']> {
  const { clock, interrupt } = context
  const waits = new WaitReporter(context)
  const facts = { subject: 'the managers', deadlineMs: clock.now() + QUORUM_LIMIT_MS }
  const endMs = clock.monotonic() + QUORUM_LIMIT_MS
  for (;;) {
    let faults: readonly string[]
    try {
      const { nodes } = await api.control.listNodes({})
      faults = quorumFaults(groupObject(await api.control.getManagerStatus({ all: true })))
      if (faults.length === 0) return nodes
    } catch (error) {
      faults = [messageOf(error)]
    }
    if (clock.monotonic() > endMs)
      throw new Failure(
        'the upgrade stopped because restarting the next manager could break quorum',
        {
          why: faults,
          next: ['skein manager status', 'when all managers are healthy, run the upgrade again'],
        },
      )
    waits.observe(waitOf(WaitReason.WAIT_QUORUM, { ...facts, detail: faults.join('; ') }))
    await sleep(clock, POLL_MS, interrupt)
  }
}

/**
 * Installs this release on one node and waits until the node is ready. For a manager, also waits
 * until its log has caught up.
 */
async function upgradeNode(
  context: CommandContext,
  api: Api,
  { node, shell, source }: UpgradeTarget,
  timeoutMs: number | undefined,
): Promise<void> {
  const name = nodeName(node)
  const own = ownRelease(context)
  context.stdout.write(`${name}: ${releaseText(releaseOf(node))} → ${releaseText(own)}\n`)
  const failure = `failed to restart the daemon on ${name}`
  if (source) await install(context, shell, source)
  else await runRemoteScript(context, shell, 'systemctl restart skein', failure)
  await untilReady(context, api, {
    matches: ({ id }) => id === node.id,
    notReadyReason: async current =>
      isSameRelease(releaseOf(current), own)
        ? lagOf(api, node.id)
        : `the node still reports version ${releaseText(releaseOf(current))}`,
    limitMs: READY_LIMIT_MS,
    timeoutMs,
    failure: `${name} was upgraded but did not become ready; the remaining nodes were not upgraded`,
  })
}

/**
 * Returns the reason a manager has not caught up. Returns an empty string if it has, or if the node
 * is a worker.
 */
async function lagOf(api: Api, nodeId: string): Promise<string> {
  const { Managers } = groupObject(await api.control.getManagerStatus({ all: true }))
  const own = Managers.find(({ NodeID }) => NodeID === nodeId)
  if (!own) return ''
  if (!own.Reachable) return `the manager is unreachable: ${own.Error}`
  return (own.Lag ?? 0) > LAG_MAX ? `the manager is ${own.Lag} log entries behind` : ''
}

/** Throws a Failure that lists the problems blocking the upgrade, if there are any. */
export function requireNoBlockers(faults: readonly string[]): void {
  if (faults.length === 0) return
  throw new Failure('the cluster is not ready to be upgraded', {
    why: faults,
    next: ['fix these problems, then run: skein upgrade --dry-run --verify'],
  })
}
