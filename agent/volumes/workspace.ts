// The staging volume of one move or restore. A peer, a backup or set-aside data fills it, and a
// Swap then renames its directory. It exists until the managers commit or abandon the operation.
// @see docs/design/volumes.md#replacing-data-on-a-node
import { StatusError } from '../../runtime/errors.ts'
import { setAsideName } from '../../services/data/set-aside.ts'
import { WORKSPACE_PREFIX } from '../../services/data/workspace-volume.ts'
import { type LocalEngineVolume, requireLocalVolume, requireUnused } from './engine-volumes.ts'
import { findAside } from './swap/aside.ts'
import {
  besideData,
  deleteData,
  hasData,
  hasDirectory,
  hasMarker,
  removeVolume,
  runShell,
  setMarker,
} from './swap/files.ts'
import { requireEmpty } from './swap/methods.ts'
import { adoptMove, adoptRestore, markCleared } from './swap/previous-release.ts'
import { readPhase } from './swap/record.ts'
import { openStaging, removeStaging, reservationName, STAGED } from './swap/staging.ts'
import { Swap, type SwapDeps, type SwapPlan } from './swap/swap.ts'

/** Label on a workspace whose target volume did not exist on this node before. */
const NEW_TARGET = 'io.skein.move.created'
const WRITE_FILE =
  'printf %s "$2" > "$1.new" && sync "$1.new" && mv -T "$1.new" "$1" && sync "$(dirname "$1")"'

/** What the target volume is created with, if the node does not have it. */
type VolumeSettings = Pick<LocalEngineVolume, 'labels' | 'options'>
const NO_SETTINGS: VolumeSettings = { labels: {}, options: {} }

/** Any method that changes the target volume fails while a running container uses the volume. */
export class Workspace {
  readonly #deps: SwapDeps
  readonly #volume: string
  readonly #name: string
  readonly #asideName: string

  /** @param volume the name of the target volume */
  constructor(deps: SwapDeps, volume: string, moveId: string) {
    this.#deps = deps
    this.#volume = volume
    this.#name = `${WORKSPACE_PREFIX}${moveId}`
    this.#asideName = setAsideName(volume, moveId)
  }

  /**
   * Returns the directory to fill for a volume that has no data on this node. It has the data of
   * earlier attempts, even if that was put in place and the managers were never notified.
   * @throws StatusError FailedPrecondition if the volume has other data
   */
  async prepare(settings: VolumeSettings = NO_SETTINGS): Promise<string> {
    const deps = this.#deps
    const [target, workspace] = await this.#withUnusedTarget()
    if (workspace) {
      await adoptMove(deps, workspace, target)
      const hasDirectories =
        (await hasDirectory(deps, workspace)) && (!target || (await hasDirectory(deps, target)))
      // A directory is missing if an earlier attempt, or its undo, has renamed it.
      if (!hasDirectories) await this.#swap(workspace, target, settings).undo()
    }
    if (target) await requireEmpty(deps, target, this.#name)
    return (workspace ?? (await this.#open(target))).path
  }

  /**
   * Creates the target volume, so that containers can be created before the data arrives. It also
   * begins the swap, which leaves a single command for the time in which the tasks are stopped.
   */
  async reserve(settings: VolumeSettings): Promise<void> {
    const deps = this.#deps
    const [found, workspace] = await this.#withUnusedTarget()
    const target = found ?? (await deps.volumes.create({ ...settings, name: this.#volume }))
    await runShell(deps, 'touch "$1"', `${target.path}/${reservationName(this.#name)}`)
    await this.#swap(await this.#requireData(workspace), target).clear()
  }

  /** Moves the flushed data and its seed record from the prepared directory into the volume. */
  async putInPlace(settings: VolumeSettings = NO_SETTINGS): Promise<void> {
    const [target, workspace] = await this.#withUnusedTarget()
    await this.#swap(await this.#requireData(workspace), target, settings).run()
  }

  /** Removes all that prepare(), reserve() and putInPlace() have left on the node. */
  async abandon(): Promise<void> {
    const workspace = await this.#deps.volumes.inspect(this.#name)
    if (!workspace) return
    const target = await this.#deps.volumes.inspect(this.#volume)
    await adoptMove(this.#deps, workspace, target)
    await this.#discard(workspace, this.#swap(workspace, target))
  }

  /**
   * Fills the workspace for an in-place restore, unless an earlier attempt already did. The target
   * volume may remain in use.
   * @param fill writes the data to an empty directory, flushes it, and returns the snapshot's ID
   * @returns the ID of the staged snapshot
   */
  async stage(fill: (path: string) => Promise<string>): Promise<string> {
    const deps = this.#deps
    const workspace = await this.#open(await this.#localTarget())
    const file = besideData(workspace, STAGED)
    if (await hasMarker(deps, workspace, STAGED)) return runShell(deps, 'cat "$1"', file)
    // The request may arrive after an interrupted rollback.
    await this.#undo(await this.#swapInPlace(workspace))
    await deleteData(deps, workspace)
    const snapshot = await fill(workspace.path)
    await runShell(deps, WRITE_FILE, file, snapshot)
    return snapshot
  }

  /**
   * Replaces the volume's data with the data that stage() has restored.
   * @returns whether the volume had any data, which has been set aside
   */
  async replace(settings: VolumeSettings): Promise<boolean> {
    const deps = this.#deps
    const workspace = await deps.volumes.inspect(this.#name)
    if (!workspace || !(await hasMarker(deps, workspace, STAGED)))
      throw new StatusError('FailedPrecondition', 'the restored data was removed from the node')
    await requireUnused(deps.volumes, this.#volume)
    await this.#localTarget()
    await (await this.#swapInPlace(workspace, settings, true)).run()
    return (await findAside(deps, this.#asideName, this.#volume)) !== undefined
  }

  /** Undoes a complete or partial replace(), and removes the restored data. */
  async rollBack(): Promise<void> {
    const workspace = await this.#deps.volumes.inspect(this.#name)
    if (!workspace) return
    // This rejects a request to swap that arrives late.
    await setMarker(this.#deps, workspace, STAGED, false)
    await this.#discard(workspace, await this.#swapInPlace(workspace))
  }

  /** Removes the workspace, and changes no other volume. */
  async remove(): Promise<void> {
    await removeStaging(this.#deps, this.#name)
  }

  #open(target: LocalEngineVolume | undefined): Promise<LocalEngineVolume> {
    return openStaging(this.#deps, this.#name, target ? {} : { [NEW_TARGET]: 'true' })
  }

  #swap(
    workspace: LocalEngineVolume,
    target: LocalEngineVolume | undefined,
    { labels, options }: VolumeSettings = NO_SETTINGS,
    more: Partial<Pick<SwapPlan, 'aside' | 'onFilling'>> = {},
  ): Swap {
    return new Swap(this.#deps, {
      target: { name: this.#volume, labels, options },
      staged: this.#name,
      aside: undefined,
      findTarget: async () => target ?? this.#deps.volumes.inspect(this.#volume),
      requireStaged: () => this.#requireData(workspace),
      ...more,
    })
  }

  /** @param mayBegin whether data that is still in the volume is about to be set aside */
  async #swapInPlace(
    workspace: LocalEngineVolume,
    settings?: VolumeSettings,
    mayBegin = false,
  ): Promise<Swap> {
    const deps = this.#deps
    const target = await deps.volumes.inspect(this.#volume)
    const aside = await findAside(deps, this.#asideName, this.#volume)
    await adoptRestore(deps, workspace, target, aside)
    const isOldData = mayBegin && (await readPhase(deps, workspace)) !== 'filling'
    const hasOldData = aside ?? (isOldData && target && (await hasData(deps, target)))
    return this.#swap(workspace, target, settings, {
      aside: hasOldData ? this.#asideName : undefined,
      onFilling: isFilling => markCleared(deps, workspace, isFilling),
    })
  }

  /** Deletes the new data as soon as it has left the volume, because the disk may be full. */
  async #undo(swap: Swap): Promise<void> {
    if (await swap.phase()) await requireUnused(this.#deps.volumes, this.#volume)
    await swap.undo(staged => deleteData(this.#deps, staged))
  }

  async #discard(workspace: LocalEngineVolume, swap: Swap): Promise<void> {
    const deps = this.#deps
    // The undo creates the target again if it has been removed.
    const isNew = NEW_TARGET in workspace.labels || !(await deps.volumes.inspect(this.#volume))
    await this.#undo(swap)
    const target = await deps.volumes.inspect(this.#volume)
    if (target) {
      await runShell(deps, 'rm -f "$1"', `${target.path}/${reservationName(this.#name)}`)
      if (isNew && !(await hasData(deps, target))) await removeVolume(deps, target)
    }
    await this.remove()
  }

  async #requireData(workspace: LocalEngineVolume | undefined): Promise<LocalEngineVolume> {
    if (workspace && (await hasDirectory(this.#deps, workspace))) return workspace
    throw new StatusError('Aborted', 'the copied data was removed before the operation finished')
  }

  /** Throws if the volume is backed by a host path, because such a volume must not be replaced. */
  async #localTarget(): Promise<LocalEngineVolume | undefined> {
    const { volumes } = this.#deps
    return (await volumes.inspect(this.#volume)) && requireLocalVolume(volumes, this.#volume)
  }

  /** Returns the target volume and the workspace. The requests are concurrent, to save downtime. */
  async #withUnusedTarget(): Promise<readonly (LocalEngineVolume | undefined)[]> {
    const { volumes } = this.#deps
    const [target, workspace] = await Promise.all([
      volumes.inspect(this.#volume),
      volumes.inspect(this.#name),
      requireUnused(volumes, this.#volume),
    ])
    return [target, workspace]
  }
}
