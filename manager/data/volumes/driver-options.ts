// Keeps track of volumes whose driver or options in an engine differ from those in a Compose file.
// @see docs/design/volumes.md#changed-driver-options
import { make } from '../../../proto/codec.ts'
import {
  type Mount,
  MountType,
  type Task,
  type TaskSpec,
  v1,
  type Volume,
} from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { isRunningAsDesired } from '../../../services/task/task.ts'
import {
  isReplaceable,
  driverName,
  hasSameSettings,
  isMountOnly,
  settingsOf,
} from '../../../services/data/volume-driver.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import type { FoundVolume } from './discovery.ts'

/** Returns the mounts of volumes that a Compose file declares, as opposed to external ones. */
export function declaredMounts(spec: TaskSpec | null | undefined): readonly Mount[] {
  return (spec?.container?.mounts ?? []).filter(
    ({ type, source, volumeLabels }) =>
      type === MountType.VOLUME && source !== '' && STACK_LABEL in volumeLabels,
  )
}

/** Returns the spec's volumes that a node recreates if it has them with other options. */
export function recreatedVolumes(tx: ReadTx, spec: TaskSpec | null | undefined): readonly string[] {
  return declaredMounts(spec)
    .filter(mount => isMountOnly(settingsOf(mount)))
    .filter(({ source }) => tx.byName('volume', source)[0]?.isRecreated)
    .map(({ source }) => source)
}

/** Returns one of the named volumes that has to be recreated between the two specs, if any. */
export function outdatedVolume(
  before: TaskSpec | null | undefined,
  after: TaskSpec | null | undefined,
  names: readonly string[],
): string | undefined {
  const wanted = declaredMounts(after).filter(({ source }) => names.includes(source))
  return wanted.find(want =>
    declaredMounts(before).some(
      have => want.source === have.source && isReplaceable(settingsOf(have), settingsOf(want)),
    ),
  )?.source
}

export function withRecreatedVolumes(tx: ReadTx, task: Task): Task {
  const names = recreatedVolumes(tx, task.spec)
  if (names.length === 0) return task
  return { ...task, storage: make(v1.TaskStorage, { ...task.storage, recreatedVolumes: names }) }
}

/** Returns the volume's record. Shares and the volumes of global services may have none yet. */
export function ensureVolume(tx: Tx, mount: Mount, id: string): Volume {
  const [stored] = tx.byName('volume', mount.source)
  if (stored) return stored
  const annotations = { name: mount.source, labels: mount.volumeLabels }
  tx.create('volume', make(v1.Volume, { id, spec: { annotations, ...settingsOf(mount) } }))
  return tx.resolve('volume', id)
}

/** Whether a node's volume has other settings than a running task expects. */
export interface SettingsCheck {
  readonly nodeId: string
  readonly name: string
  /** The mount that differs, if any. */
  readonly mount: Mount | undefined
}

/** Compares a node's volumes with its tasks, and returns the results that are not stored yet. */
export function changedChecks(
  tx: ReadTx,
  nodeId: string,
  listed: readonly FoundVolume[],
): readonly SettingsCheck[] {
  const running = tx.tasksOnNode(nodeId).filter(isRunningAsDesired)
  const mounts = Map.groupBy(
    running.flatMap(({ spec }) => declaredMounts(spec)),
    ({ source }) => source,
  )
  return listed.flatMap(({ volume }) => {
    const have = { driver: volume.Driver ?? '', options: volume.Options ?? {} }
    // An engine knows a plugin volume's options only if it has created that volume itself.
    const isUnknown = driverName(have) !== 'local' && Object.keys(have.options).length === 0
    const mount = mounts.get(volume.Name)?.find(each => {
      const want = settingsOf(each)
      return !hasSameSettings(have, isUnknown ? { ...want, options: {} } : want)
    })
    const isStored = tx.byName('volume', volume.Name)[0]?.outdatedNodeIds.includes(nodeId) ?? false
    return isStored === (mount !== undefined) ? [] : [{ nodeId, name: volume.Name, mount }]
  })
}

export function recordCheck(tx: Tx, { nodeId, name, mount }: SettingsCheck, id: string): void {
  const volume = mount ? ensureVolume(tx, mount, id) : tx.byName('volume', name)[0]
  if (!volume) return
  const others = volume.outdatedNodeIds.filter(each => each !== nodeId && tx.get('node', each))
  tx.update('volume', { ...volume, outdatedNodeIds: mount ? [...others, nodeId] : others })
}

/** Whether the start of this task may have caused or ended a difference. */
export function needsCheck(tx: ReadTx, { spec }: Task): boolean {
  return declaredMounts(spec).some(mount => {
    const [volume] = tx.byName('volume', mount.source)
    if (!volume?.spec) return false
    return volume.outdatedNodeIds.length > 0 || !hasSameSettings(volume.spec, settingsOf(mount))
  })
}
