// Determines which of a stack's data its backups include.
import { hash } from 'node:crypto'
import { type CheckpointData, type Stack, v1, type Volume } from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { homeNodeIds } from '../../../data/volumes/restore/state.ts'
import { volumesOfSlot } from '../../../state/kept-volume-objects.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { stackData } from '../../../data/checkpoints/coverage.ts'
import { findDestination } from '../../../../services/backup/destinations.ts'
import { CLUSTER_REPOSITORY } from '../../../../services/backup/repository.ts'
import { settingsVolume } from '../../../../services/backup/stack-backup.ts'
import { uncoveredReason } from '../../../../services/format/checkpoint.ts'

export interface BackedUpVolume {
  /** It has no `meta` if it is an anonymous volume that has no object yet. */
  readonly volume: Volume
  /** The name that users know. */
  readonly name: string
  /** See VolumeBackup.repositoryName. */
  readonly repositoryName: string | undefined
  readonly location: CheckpointData
}

export interface StackBackupData {
  readonly volumes: readonly BackedUpVolume[]
  /** The reasons why data is left out, by its name. */
  readonly omitted: ReadonlyMap<string, string>
}

const { Reason } = v1.UncoveredData
export const SEVERAL_NODES = 'it can have a different copy on each node'
export const EXCLUDED = uncoveredReason(Reason.EXCLUDED)

export function backedUpData(
  tx: ReadTx,
  stack: Stack,
  exclude: readonly string[] = stack.backupSettings?.exclude ?? [],
): StackBackupData {
  const { covered, uncovered } = stackData(tx, nameOf(stack), { exclude, isForBackup: true })
  const omitted = new Map(uncovered.map(each => [each.name, uncoveredReason(each.reason)]))
  const volumes = [...Map.groupBy(covered, each => each.volume).values()].flatMap(
    ([data, other]) => {
      if (!data) return []
      const volume = volumeOf(tx, data)
      const repositoryName = data.service === '' ? undefined : stableName(data)
      if (volume && !other && homeNodeIds(volume).join() === data.nodeId)
        return { volume, name: data.name, repositoryName, location: data }
      omitted.set(data.name, SEVERAL_NODES)
      return []
    },
  )
  return { volumes, omitted }
}

export function omissionWarnings(
  stack: Stack,
  omitted: StackBackupData['omitted'],
): readonly string[] {
  return [...omitted]
    .filter(([, reason]) => reason !== EXCLUDED)
    .map(([name, reason]) => `stack ${nameOf(stack)}: its backups leave out ${name} (${reason})`)
}

/** Warns if the loss of one node would lose both its data and the only backups of other data. */
export function holderRisks(
  tx: ReadTx,
  stack: Stack,
  { volumes }: StackBackupData,
): readonly string[] {
  const held = findDestination(settingsVolume(stack), CLUSTER_REPOSITORY)
  const homes = new Set(volumes.flatMap(({ volume }) => homeNodeIds(volume)))
  const nodes = tx.list('node')
  if (!held || homes.size < 2 || nodes.some(({ id }) => !homes.has(id))) return []
  if (held.copies > 1 && nodes.length > 2) return []
  const remedy = nodes.length > 2 ? 'set "copies" to 2' : 'add a node or another destination'
  return [
    `stack ${nameOf(stack)} has data on every node, so after the loss of one, "cluster" may have no complete backup; ${remedy}`,
  ]
}

function volumeOf(tx: ReadTx, data: CheckpointData): Volume | undefined {
  const { volume, nodeId, slot, target } = data
  const [service] = tx.byName('service', data.service)
  if (!service) return tx.byName('volume', volume)[0]
  return volumesOfSlot(tx, {
    service,
    slot,
    nodeId,
    volumes: { [target]: volume },
    predatesRenewal: false,
  })[0]
}

/** An anonymous volume's name differs between clusters, so its backups use its slot and target. */
export function stableName({ service, slot, target }: CheckpointData): string {
  const path = target.replaceAll(/[^a-zA-Z0-9]/g, '-').slice(0, 100)
  const digest = hash('sha256', target).slice(0, 6)
  return `${service}.${slot}${path}-${digest}`
}
