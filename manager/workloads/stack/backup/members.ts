// Copies a stack's backup destinations to its volumes, and removes them when they no longer apply.
// The backups then run like those of any volume (manager/data/volumes/backup/stack-set.ts).
import { make } from '../../../../proto/codec.ts'
import {
  type Stack,
  type Task,
  v1,
  type Volume,
  type VolumeBackup,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import {
  backupsOf,
  destinationName,
  findDestination,
  withDestinations,
} from '../../../../services/backup/destinations.ts'
import {
  CLUSTER_REPOSITORY,
  destinationOf,
  parseTargetReference,
} from '../../../../services/backup/repository.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { hasOwnSchedule, settingsVolume } from '../../../../services/backup/stack-backup.ts'
import { withSettings } from '../../../data/volumes/backup/settings.ts'
import { homeNodeIds } from '../../../data/volumes/restore/state.ts'
import { tasksThatUsed } from '../../../data/volumes/users.ts'
import type { LeaderLoop, LoopDeps } from '../../../controller/loop.ts'
import { OperationRunner } from '../../../controller/operations.ts'
import { isKeptVolume } from '../../../state/kept-volume-objects.ts'
import type { ReadTx, StoreChange, Tx } from '../../../state/store/types.ts'
import { type BackedUpVolume, backedUpData } from './data.ts'
import { STACK_LABEL } from '../../../../services/project/compose-project.ts'

export function stackBackupMembers(deps: LoopDeps): LeaderLoop {
  const { store, clock } = deps
  let stacks: readonly string[] = []
  return new OperationRunner(deps, {
    name: 'stack-backups',
    notice: change =>
      change.kind === 'stack'
        ? !equal(change.before?.backupSettings, change.after?.backupSettings)
        : stacks.length > 0 && affectsMembers(change, stacks),
    async plan(writer) {
      stacks = store.view(stacksWithBackups)
      const outdated = store.view(tx =>
        stacks.filter(name => changedMembers(tx, name, clock.now()).length > 0),
      )
      await writer.all(outdated, {
        subject: name => ({
          kind: 'stack',
          id: store.view(tx => tx.byName('stack', name)[0]?.id ?? name),
        }),
        change: (tx, name) => updateMembers(tx, name, clock.now()),
      })
      return { operations: [] }
    },
  })
}

export function updateMembers(tx: Tx, stack: string, nowMs: number): void {
  for (const volume of changedMembers(tx, stack, nowMs))
    if (volume.meta) tx.update('volume', volume)
    else tx.create('volume', volume)
}

/** Includes the stacks whose volumes still have destinations that the stack has given them. */
function stacksWithBackups(tx: ReadTx): readonly string[] {
  const configured = tx.list('stack').filter(({ backupSettings }) => backupSettings)
  const backups = tx.list('volume').flatMap(backupsOf)
  return [
    ...new Set([...configured.map(nameOf), ...backups.flatMap(each => each.stackSet?.stack ?? [])]),
  ]
}

function affectsMembers({ kind, before, after }: StoreChange, stacks: readonly string[]): boolean {
  if (kind === 'task')
    return (
      hasContainer(before) !== hasContainer(after) &&
      stacks.includes((after ?? before)?.serviceLabels[STACK_LABEL] ?? '')
    )
  if (kind === 'service')
    return before?.spec !== after?.spec || !equal(before?.keptVolumes, after?.keptVolumes)
  const factsOf = (volume: Volume | undefined): unknown =>
    volume && [volume.copies, backupsOf(volume).map(each => [each.repository, each.everyMs])]
  return kind === 'volume' && !equal(factsOf(before), factsOf(after))
}

const hasContainer = (task: Task | undefined): boolean =>
  Boolean(task?.status?.container ?? task?.status?.runningAtMs)

/** Returns the volumes whose destinations have to change, as they must be stored. */
function changedMembers(tx: ReadTx, name: string, nowMs: number): readonly Volume[] {
  const [stack] = tx.byName('stack', name)
  const isMember = (volume: Volume): boolean =>
    backupsOf(volume).some(({ stackSet }) => stackSet?.stack === name)
  const members = (stack?.backupSettings ? backedUpData(tx, stack).volumes : []).filter(
    ({ volume }) => isMember(volume) || (!isOfOtherStack(volume) && existsOnNode(tx, volume)),
  )
  const leaving = tx
    .list('volume')
    .filter(each => isMember(each) && !members.some(({ volume }) => volume.id === each.id))
  const joined = stack
    ? members.map(
        each => [each.volume, withStackDestinations(stack, each, members, nowMs)] as const,
      )
    : []
  return [...joined, ...leaving.map(each => [each, withoutStack(each, [])] as const)]
    .filter(([before, after]) => !equal(before, after))
    .map(([, after]) => after)
}

const isOfOtherStack = (volume: Volume): boolean => backupsOf(volume).some(each => each.stackSet)

/** A volume is assigned to a node before it exists there, and would fail the stack's backup. */
function existsOnNode(tx: ReadTx, volume: Volume): boolean {
  const users = tasksThatUsed(tx, [nameOf(volume)], homeNodeIds(volume)[0] ?? '')
  return volume.marks.length > 0 || users.length === 0 || users.some(hasContainer)
}

function withStackDestinations(
  stack: Stack,
  { volume, repositoryName }: BackedUpVolume,
  members: readonly BackedUpVolume[],
  nowMs: number,
): Volume {
  const settings = settingsVolume(stack)
  const names = backupsOf(settings).map(each => destinationName(settings, each))
  const membership = make(v1.StackSetMembership, { stack: nameOf(stack) })
  const given = backupsOf(settings).map((wanted): VolumeBackup => {
    const ownOf = (each: Volume): VolumeBackup | undefined => {
      const found = findDestination(each, destinationName(settings, wanted))
      return found && hasOwnSchedule(found) ? found : undefined
    }
    const own = ownOf(volume)
    if (own) {
      const { keep, retention } = wanted
      const everyMs = members.every(each => ownOf(each.volume)) ? wanted.everyMs : 0
      const rules = { shared: true, everyMs, keep, retention }
      return { ...own, stackSet: { ...membership, ...own.stackSet, ...rules } }
    }
    const stored = findDestination(volume, destinationName(settings, wanted))
    const repository = repositoryFor(wanted, nameOf(stack), repositoryName ?? nameOf(volume))
    return {
      ...withSettings(stored ?? make(v1.VolumeBackup, {}), { ...wanted, repository }, nowMs),
      // A deploy of the volume's own settings must leave this destination alone.
      manual: true,
      stackSet: membership,
      ...(repositoryName && { repositoryName }),
    }
  })
  const rest = withoutStack(volume, names)
  const nameIn = (backup: VolumeBackup): string => destinationName(volume, backup)
  const stored = backupsOf(rest).map(each => given[names.indexOf(nameIn(each))] ?? each)
  return withDestinations(rest, [...new Set([...stored, ...given])])
}

function repositoryFor({ repository }: VolumeBackup, stack: string, volume: string): string {
  if (repository === CLUSTER_REPOSITORY || parseTargetReference(repository)) return repository
  return `${destinationOf(repository, stack)}/${volume}`
}

/**
 * Ends the stack's schedules, except those to the named destinations. The backups can still be
 * restored. Those on other nodes last as long as the volume's object, so even an anonymous volume
 * keeps that destination, and its successor can be restored from it.
 */
function withoutStack(volume: Volume, except: readonly string[]): Volume {
  const backups = backupsOf(volume).flatMap(backup => {
    const { stackSet, ...own } = backup
    if (!stackSet || except.includes(destinationName(volume, backup))) return backup
    if (stackSet.shared) return own
    const isKept =
      except.length === 0 && (!isKeptVolume(volume) || own.repository === CLUSTER_REPOSITORY)
    return isKept ? { ...own, everyMs: 0, late: false } : []
  })
  return withDestinations(volume, backups)
}
