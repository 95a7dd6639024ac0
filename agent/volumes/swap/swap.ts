// Puts staged data in the place of a volume's or host path's data, or undoes that. Moves, restores
// and rollbacks to a checkpoint all use it. After a crash, it can be repeated or undone.
// @see docs/design/volumes.md#replacing-data-on-a-node
import type { LargeFiles } from '../../../runtime/large-files.ts'
import { isWorkspace } from '../../../services/data/workspace-volume.ts'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { findAside, nameInUseError, openAside } from './aside.ts'
import {
  besideData,
  COMPLETE,
  hasData,
  hasMarker,
  removeVolume,
  runShell,
  setMarker,
  type VolumeFileDeps,
} from './files.ts'
import {
  byRenamingEntries,
  byRenamingVolumes,
  intoEmptyVolume,
  type SwapMethod,
  type SwapParts,
} from './methods.ts'
import { readPhase, type SwapPhase, writePhase } from './record.ts'
import { openStaging, SPARE, SPARE_BYTES } from './staging.ts'

/** Marks a swap that has to copy the data. */
const COPYING = 'by-copying'
/** Marks a swap that has created its target. */
const CREATED = 'created-target'

export interface SwapDeps extends VolumeFileDeps {
  readonly largeFiles: LargeFiles
}

export interface SwapPlan {
  /** The volume whose data is replaced, as it is created if findTarget() finds nothing. */
  readonly target: Pick<LocalEngineVolume, 'name' | 'labels' | 'options'>
  /** The name of the volume that has the new data. */
  readonly staged: string
  /** The name of the volume that receives the old data, or undefined if the target has none. */
  readonly aside: string | undefined
  findTarget(): Promise<LocalEngineVolume | undefined>
  /** Returns the volume that has the new data, and throws unless the data is complete. */
  requireStaged(): Promise<LocalEngineVolume>
  /** For data that cannot always be renamed. */
  readonly copying?: {
    isNeeded(target: LocalEngineVolume, staged: LocalEngineVolume): Promise<boolean>
    method(parts: SwapParts): SwapMethod
  }
  /** Is called before staged data enters the target, and after it has left again. */
  onFilling?(isFilling: boolean): Promise<void>
}

/**
 * Receives the staged volume as soon as an undo has returned its data.
 * @param isWhole false if a user removed the volume in mid-swap, so that only a part has returned
 */
export type OnUnfilled = (staged: LocalEngineVolume, isWhole: boolean) => Promise<void>

interface SwapProgress {
  /** The set-aside volume, which is created first and removed last, or else the staged volume. */
  readonly record: LocalEngineVolume
  readonly phase: SwapPhase
}

/** The caller must ensure that no running container mounts any of the data. */
export class Swap {
  readonly #deps: SwapDeps
  readonly #plan: SwapPlan

  constructor(deps: SwapDeps, plan: SwapPlan) {
    this.#deps = deps
    this.#plan = plan
  }

  /** Returns the phase that the swap has reached, or undefined if no data has changed. */
  async phase(): Promise<SwapPhase | undefined> {
    return (await this.#progress())?.phase
  }

  /** Runs the first half of the swap, which does not need the new data yet. */
  async clear(): Promise<SwapProgress> {
    const progress = (await this.#progress()) ?? (await this.#begin())
    if (progress.phase !== 'clearing') return progress
    const { record } = progress
    await (await this.#method(await this.#plan.requireStaged(), record)).clear()
    await writePhase(this.#deps, record, 'filling')
    return { record, phase: 'filling' }
  }

  async run(): Promise<void> {
    const [deps, plan] = [this.#deps, this.#plan]
    const { record, phase } = await this.clear()
    if (phase === 'filling') {
      // The renames of an interrupted fill() may have left the staged data incomplete.
      const staged = (await this.#staged(record)) ?? (await plan.requireStaged())
      const method = await this.#method(staged, record)
      await plan.onFilling?.(true)
      await method.fill()
    }
    // Filling an empty volume ends with an atomic rename, so a move's downtime ends here too.
    if (plan.aside === undefined) return
    await writePhase(deps, record, 'exchanged')
    // The old data can now be swapped back in, like a checkpoint's copy.
    await setMarker(deps, record, COMPLETE, true)
  }

  /** Returns the new data to the staged volume, and the old data to the target. */
  async undo(onUnfilled?: OnUnfilled): Promise<void> {
    const [deps, plan] = [this.#deps, this.#plan]
    const progress = await this.#progress()
    if (progress) await this.#reverse(progress, onUnfilled)
    const aside = await this.#aside()
    if (!aside) return
    const target = await deps.volumes.inspect(plan.target.name).catch(() => undefined)
    if (target && (await hasMarker(deps, aside, CREATED))) await this.#removeIfEmpty(target)
    await this.#removeIfEmpty(aside)
  }

  async #begin(): Promise<SwapProgress> {
    const { aside } = this.#plan
    const staged = await this.#plan.requireStaged()
    const record = aside === undefined ? staged : await this.#prepareAside(aside, staged)
    await (await this.#method(staged, record)).begin()
    await writePhase(this.#deps, record, 'clearing')
    return { record, phase: 'clearing' }
  }

  /** Creates the set-aside volume, and records in it what later attempts could not find out. */
  async #prepareAside(name: string, staged: LocalEngineVolume): Promise<LocalEngineVolume> {
    const [deps, plan] = [this.#deps, this.#plan]
    await runShell(deps, 'rm -f "$1"', besideData(staged, SPARE))
    // XFS and Btrfs free the space of a deleted file in the background.
    if ((await deps.largeFiles.space(staged.path)).freeBytes < SPARE_BYTES)
      await runShell(deps, 'sync -f "$1"', staged.path)
    const aside = await openAside(deps, name, plan.target.name)
    await runShell(deps, 'mkdir -p "$1"', aside.path)
    if (await hasData(deps, aside)) throw nameInUseError(name)
    let target = await plan.findTarget()
    if (!target) await setMarker(deps, aside, CREATED, true)
    target ??= await deps.volumes.create(plan.target)
    if (plan.copying)
      await setMarker(deps, aside, COPYING, await plan.copying.isNeeded(target, staged))
    return aside
  }

  async #reverse({ record, phase }: SwapProgress, onUnfilled?: OnUnfilled): Promise<void> {
    const [deps, plan] = [this.#deps, this.#plan]
    await setMarker(deps, record, COMPLETE, false)
    const found = await this.#staged(record)
    const staged = found ?? (await this.#recreateStaged())
    const method = await this.#method(staged, record)
    if (phase === 'exchanged') {
      await method.reopen()
      await writePhase(deps, record, 'filling')
    }
    if (phase !== 'clearing') {
      await method.unfill()
      await onUnfilled?.(staged, found !== undefined || phase === 'exchanged')
      await writePhase(deps, record, 'clearing')
    }
    await plan.onFilling?.(false)
    await method.unclear()
    await writePhase(deps, record, undefined)
  }

  async #method(staged: LocalEngineVolume, record: LocalEngineVolume): Promise<SwapMethod> {
    const [deps, plan] = [this.#deps, this.#plan]
    const target = (await plan.findTarget()) ?? (await deps.volumes.create(plan.target))
    if (plan.aside === undefined) return intoEmptyVolume(deps, { target, staged })
    const parts = { target, staged, aside: record }
    if (plan.copying && (await hasMarker(deps, record, COPYING))) return plan.copying.method(parts)
    return target.isHostPath ? byRenamingEntries(deps, parts) : byRenamingVolumes(deps, parts)
  }

  async #progress(): Promise<SwapProgress | undefined> {
    const { staged, aside } = this.#plan
    const record = await (aside === undefined ? this.#deps.volumes.inspect(staged) : this.#aside())
    const phase = record && (await readPhase(this.#deps, record))
    return record && phase && { record, phase }
  }

  async #aside(): Promise<LocalEngineVolume | undefined> {
    const { aside = '', target } = this.#plan
    return findAside(this.#deps, aside, target.name)
  }

  async #staged(record: LocalEngineVolume): Promise<LocalEngineVolume | undefined> {
    const { staged } = this.#plan
    return record.name === staged ? record : this.#deps.volumes.inspect(staged)
  }

  /** The new data may itself have been set aside by an earlier swap. */
  #recreateStaged(): Promise<LocalEngineVolume> {
    const { staged, target } = this.#plan
    return isWorkspace(staged)
      ? openStaging(this.#deps, staged)
      : openAside(this.#deps, staged, target.name)
  }

  async #removeIfEmpty(volume: LocalEngineVolume): Promise<void> {
    if (!(await hasData(this.#deps, volume))) await removeVolume(this.#deps, volume)
  }
}
