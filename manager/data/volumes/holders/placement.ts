// Determines from the store which nodes should hold each volume's backups.
import {
  NodeAvailability,
  type BackupHolder,
  type Node,
  NodeState,
  type Volume,
} from '../../../../proto/index.ts'
import { dataVolumeNames, serviceVolumes } from '../../../../services/data/selections.ts'
import { nodeMatches } from '../../../../services/task/constraints.ts'
import { nameOf } from '../../../state/store/kinds.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { CLUSTER_REPOSITORY } from '../../../../services/backup/repository.ts'
import { homeNodeIds } from '../restore/state.ts'
import { isOn, volumesTogether } from '../together.ts'
import { type HolderCandidate, rankHolders } from './choose.ts'
import { backupSubject } from '../../../../services/backup/stack-backup.ts'
import { stackMembers } from '../backup/stack-set.ts'

export const NO_HOLDER =
  'no other node is available to hold backups (a node must be ready, not drained, and running this release)'

/**
 * A group of volumes that tasks mount together. Their backups are stored on the same nodes, so that
 * a single node has backups of all of them.
 */
export interface BackupPlacement {
  readonly volumes: readonly Volume[]
  /** All nodes that may hold the group's backups, in order of preference. */
  readonly ranking: readonly string[]
}

export function isHeldByNodes({ backup }: Volume): boolean {
  return backup?.repository === CLUSTER_REPOSITORY
}

export function holdersOf({ backup }: Volume): readonly BackupHolder[] {
  return backup?.holders ?? []
}

export function holderOn(volume: Volume, nodeId: string): BackupHolder | undefined {
  return holdersOf(volume).find(holder => holder.nodeId === nodeId)
}

export function requestedCopies({ backup }: Volume): number {
  return Math.max(backup?.copies ?? 0, 1)
}

/**
 * Returns the nodes that should store a copy of the volume's backups. There may be fewer than
 * requested if the cluster is too small.
 */
export function chosenFor(volume: Volume, { ranking }: BackupPlacement): readonly string[] {
  return ranking.slice(0, requestedCopies(volume))
}

/**
 * Returns the node that receives the next backup. If the preferred node is temporarily unavailable,
 * another node that already holds backups is used.
 */
export function firstHolder(tx: ReadTx, { volumes, ranking }: BackupPlacement): string | undefined {
  const ready = ranking.find(id => tx.get('node', id)?.status?.state === NodeState.NODE_READY)
  return ready !== undefined && volumes.some(each => holderOn(each, ready)) ? ready : ranking[0]
}

/** Returns the backup placements for all volumes whose backup destination is `cluster`. */
export function placements(tx: ReadTx): readonly BackupPlacement[] {
  const placed = new Set<string>()
  return tx.list('volume').flatMap(volume => {
    if (!isHeldByNodes(volume) || placed.has(volume.id)) return []
    const placement = placementOf(tx, volume)
    for (const { id } of placement.volumes) placed.add(id)
    return [placement]
  })
}

export function placementOf(tx: ReadTx, volume: Volume): BackupPlacement {
  const volumes = groupOf(tx, volume).toSorted((a, b) => (a.id < b.id ? -1 : 1))
  return { volumes, ranking: rankHolders(candidatesFor(tx, volumes), volumes[0]?.id ?? '') }
}

/**
 * Each volume of a group must get the same group. Otherwise, two operations would copy one
 * repository, and each would cancel the other's transfer or remove its source.
 */
function groupOf(tx: ReadTx, volume: Volume): readonly Volume[] {
  const [homeId = ''] = homeNodeIds(volume)
  if (!isOn(volume, homeId)) return [volume]
  const home = tx.get('node', homeId)
  return volumesTogether(tx, volume, homeId, task => dataVolumeNames(task, home)).filter(
    each => each === volume || (isHeldByNodes(each) && homeNodeIds(each)[0] === homeId),
  )
}

function candidatesFor(tx: ReadTx, volumes: readonly Volume[]): readonly HolderCandidate[] {
  const homes = volumes.flatMap(homeNodeIds)
  const names = volumes.map(volume => nameOf('volume', volume))
  const services = tx
    .list('service')
    .filter(({ spec }) => serviceVolumes(spec).some(name => names.includes(name)))
  const failures = volumes.flatMap(({ backup }) => backup?.holderFailures ?? [])
  const stacks = volumes.flatMap(({ backup }) => backup?.stackSet?.stack ?? [])
  const setHomes = [...new Set(stacks)]
    .flatMap(stack => stackMembers(tx, stack, CLUSTER_REPOSITORY))
    .flatMap(homeNodeIds)
  const loads = new Map<string, number>()
  for (const { nodeId } of tx.list('volume').flatMap(holdersOf))
    loads.set(nodeId, (loads.get(nodeId) ?? 0) + 1)
  return tx
    .list('node')
    .filter(node => mayHold(node) && !homes.includes(node.id))
    .map(node => {
      const held = volumes.flatMap(volume => holderOn(volume, node.id) ?? [])
      const failed = failures.filter(({ nodeId }) => nodeId === node.id)
      return {
        nodeId: node.id,
        isReady: node.status?.state === NodeState.NODE_READY,
        failedAtMs: Math.max(0, ...failed.map(({ atMs }) => atMs)),
        hasSetData: setHomes.includes(node.id),
        held: held.length,
        capturedAtMs: Math.max(0, ...held.map(({ capturedAtMs }) => capturedAtMs)),
        canRun:
          node.spec?.availability === NodeAvailability.ACTIVE &&
          services.every(service => nodeMatches(service, node)),
        load: (loads.get(node.id) ?? 0) - held.length,
      }
    })
}

function mayHold({ spec, status }: Node): boolean {
  return spec?.availability !== NodeAvailability.DRAIN && status?.state !== NodeState.DOWN
}

/** Warns if the cluster is too small for the volume's backups, whichever nodes are up. */
export function holderWarnings(tx: ReadTx, volume: Volume): readonly string[] {
  const others = Math.max(0, tx.list('node').length - 1)
  const copies = requestedCopies(volume)
  if (!isHeldByNodes(volume) || others >= copies) return []
  const what = backupSubject(volume)
  return [
    others === 0
      ? `${what} cannot be backed up to "cluster", which has only one node; add a node, or back up to a bucket or a directory`
      : `${what} will have only ${others} of ${copies} backup copies, because each needs another node; add nodes, or reduce "copies"`,
  ]
}
