// Pure functions that determine the order in which nodes are upgraded and the problems that block
// an upgrade.
import { type Node, NodeRole, NodeState, type Volume } from '../../proto/index.ts'
import { nodeName, specName } from '../../services/kinds/object-names.ts'
import type { GroupObject } from '../output/manager-status.ts'
import { bytesText } from '../output/pretty.ts'
import { isSameRelease, type ReleaseId } from '../release.ts'

/** The state of the cluster before a node is upgraded. */
export interface UpgradeClusterState {
  readonly nodes: readonly Node[]
  readonly group: GroupObject
  readonly volumes: readonly Volume[]
}

export interface UpgradeChecks {
  /** Problems that must be fixed before the upgrade can start. */
  readonly faults: readonly string[]
  /** Warnings about disruption during the upgrade and about nodes that are skipped. */
  readonly notes: readonly string[]
}

/** A manager that is more than this many log entries behind is considered to be lagging. */
export const LAG_MAX = 100
/**
 * Free disk space required for an upgrade, during which the old and new versions are both on disk.
 */
const DISK_BYTES = 1024 ** 3

export const versionOf = ({ description }: Node): string => description?.skeinVersion || 'unknown'

export const releaseOf = (node: Node): ReleaseId => ({
  version: versionOf(node),
  build: node.description?.skeinBuild ?? '',
})

/**
 * Returns the nodes that do not report `release`, in upgrade order: followers, then the leader,
 * then workers. Workers that are down are skipped.
 */
export function upgradeOrder(nodes: readonly Node[], release: ReleaseId): readonly Node[] {
  return nodes
    .filter(node => !isSameRelease(releaseOf(node), release) && !(isWorker(node) && isDown(node)))
    .toSorted(byUpgradeOrder)
}

export const byUpgradeOrder = (a: Node, b: Node): number =>
  rank(a) - rank(b) || nodeName(a).localeCompare(nodeName(b))

const rank = ({ manager }: Node): number => (manager === null ? 2 : manager.leader ? 1 : 0)

/** Lists the managers that are unreachable or lagging. Restarting another one would risk quorum. */
export function quorumFaults({ Managers }: GroupObject): readonly string[] {
  return Managers.flatMap(({ Hostname, Address, Reachable, Error, Lag, Facts }) => {
    const name = Hostname || Address
    if (!Reachable) return [`manager ${name} is unreachable: ${Error}`]
    if (Facts?.etcdError) return [`manager ${name} cannot use etcd: ${Facts.etcdError}`]
    return (Lag ?? 0) > LAG_MAX ? [`manager ${name} is ${Lag} log entries behind`] : []
  })
}

export function checkUpgrade(
  { nodes, group, volumes }: UpgradeClusterState,
  version: string,
): UpgradeChecks {
  const faults: string[] = []
  const notes: string[] = []
  for (const node of nodes) {
    const name = nodeName(node)
    if (isDown(node) && isWorker(node))
      notes.push(`${name} is down and will be skipped; upgrade it when it is back online`)
    else if (!isCompatible(versionOf(node), version))
      faults.push(
        `${name} is running version ${versionOf(node)}, which is too far from ${version}; upgrade one minor version at a time`,
      )
  }
  faults.push(...quorumFaults(group))
  for (const { Hostname, Address, Facts } of group.Managers) {
    const name = Hostname || Address
    const free = Facts?.diskFreeBytes ?? -1
    if (Facts?.diskLow || (free >= 0 && free < DISK_BYTES))
      faults.push(`${name} has only ${bytesText(free)} of free disk space`)
  }
  if (group.CanLose < 1)
    notes.push(
      'there are too few managers to keep quorum while one restarts, so changes will be unavailable during each restart; containers will keep running',
    )
  if (group.UpgradeToFinish && nodes.some(node => !isWorker(node) && versionOf(node) !== version))
    notes.push(
      'the previous upgrade was never finished; the first leader that runs the new version will finish it',
    )
  for (const { spec, move } of volumes)
    if (move) faults.push(`volume ${specName(spec)} is being moved; wait for the move to finish`)
  return { faults, notes }
}

/**
 * Whether two versions are compatible: they have the same major version and are at most one minor
 * version apart.
 */
function isCompatible(a: string, b: string): boolean {
  const [[major, minor], [otherMajor, otherMinor]] = [numbersOf(a), numbersOf(b)]
  return major === otherMajor && Math.abs(minor - otherMinor) <= 1
}

function numbersOf(version: string): readonly [number, number] {
  const [major, minor] = version.split('.').map(Number)
  return [major ?? NaN, minor ?? NaN]
}

const isWorker = ({ manager, spec }: Node): boolean =>
  manager === null && spec?.role !== NodeRole.MANAGER
const isDown = ({ status }: Node): boolean => status?.state === NodeState.DOWN
