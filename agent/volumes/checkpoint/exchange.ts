// Puts a checkpoint's copy in the place of the current data, or undoes that: the steps VERIFY,
// EXCHANGE and REVERT. The set-aside volume is created first and removed last, so it records the
// phase, in the name of an empty file.
import { basename, dirname } from 'node:path'
import type { CheckpointSource } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { shellCommand } from '../../../runtime/shell-script.ts'
import { humanSize } from '../../../services/format/size.ts'
import { isCopyName } from '../../../services/model/checkpoint.ts'
import { SET_ASIDE_LABEL } from '../../../services/model/set-aside.ts'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { removeVolume } from '../replacement.ts'
import { LONG_MS, requireUnused, runTool } from '../workspace.ts'
import {
  besideData,
  COMPLETE,
  hasMarker,
  requireComplete,
  setMarker,
  SPARE,
  SPARE_BYTES,
} from './copies.ts'
import { findData } from './data.ts'
import {
  byCopying,
  byRenamingEntries,
  byRenamingVolumes,
  canRename,
  type ExchangeMethod,
} from './methods.ts'
import { bytesInScope } from './scope.ts'
import type { CheckpointDeps } from './take.ts'

/** In the first two, the method's clear() or fill() may have run in part. */
const PHASES = ['clearing', 'filling', 'exchanged'] as const
type Phase = (typeof PHASES)[number]
/** Marks an exchange that has to copy the data. */
const COPYING = 'by-copying'
/** Marks an exchange that has created its target. */
const CREATED = 'created-target'

export class Exchange {
  readonly #deps: CheckpointDeps
  readonly #source: CheckpointSource
  readonly #signal: AbortSignal

  /** @param deps in which the source's volume refers to its data (see withDirectories()) */
  constructor(deps: CheckpointDeps, source: CheckpointSource, signal: AbortSignal) {
    this.#deps = deps
    this.#source = source
    this.#signal = signal
  }

  /**
   * Checks that the exchange can begin.
   * @returns the space that it needs on the engine's disk
   */
  async verify(): Promise<number> {
    const deps = this.#deps
    const copy = await requireComplete(deps, this.#source)
    const target = await this.#target()
    if (!target || (await this.#canRename(target, copy))) return 0
    if (target.original !== undefined) await this.#requireSingleFile(copy)
    const pass = { isInUse: false, signal: this.#signal }
    const scope = this.#source.scope ?? undefined
    const currentBytes = await bytesInScope(deps, pass, target.original ?? target.path, scope)
    const addedBytes = (await bytesInScope(deps, pass, copy.path, scope)) - currentBytes
    const directory = target.original === undefined ? target.path : dirname(target.original)
    await requireRoom(deps, directory, addedBytes)
    return currentBytes
  }

  /** The phase that the exchange has reached, or undefined if no data has changed. */
  async phase(): Promise<Phase | undefined> {
    const aside = await this.#aside()
    for (const phase of PHASES)
      if (aside && (await hasMarker(this.#deps, aside, phase))) return phase
    return undefined
  }

  /** @throws StatusError FailedPrecondition if a running container mounts any of the data */
  async requireUnused(): Promise<void> {
    const { volume, copy, aside } = this.#source
    await Promise.all([volume, copy, aside].map(name => requireUnused(this.#deps.volumes, name)))
  }

  async run(): Promise<void> {
    const deps = this.#deps
    const phase = (await this.phase()) ?? (await this.#begin())
    const copy = await deps.volumes.inspect(this.#source.copy)
    const aside = await this.#aside()
    if (aside && phase !== 'exchanged') {
      // Only the renames of fill() may leave the copy incomplete.
      const method = await this.#method(
        phase === 'filling' && copy ? copy : await requireComplete(deps, this.#source),
        aside,
      )
      if (phase === 'clearing')
        await method.clear().then(() => this.#enter(aside, phase, 'filling'))
      await method.fill()
      await this.#enter(aside, 'filling', 'exchanged')
    }
    if (aside) await setMarker(deps, aside, COMPLETE, true)
    if (!copy) return
    await setMarker(deps, copy, COMPLETE, false)
    await removeVolume(deps, copy)
  }

  async revert(): Promise<void> {
    const deps = this.#deps
    const [aside, phase] = [await this.#aside(), await this.phase()]
    if (!aside) return
    if (phase !== undefined) await this.#undo(aside, phase)
    const target = await deps.volumes.inspect(this.#source.volume).catch(() => undefined)
    if (target && (await hasMarker(deps, aside, CREATED))) await this.#removeIfEmpty(target)
    await this.#removeIfEmpty(aside)
  }

  async #begin(): Promise<Phase> {
    const deps = this.#deps
    const { volume, aside: name, labels } = this.#source
    const copy = await requireComplete(deps, this.#source)
    await this.#run('rm', '-f', besideData(copy, SPARE))
    // XFS and Btrfs free the space of a deleted file in the background.
    if ((await deps.largeFiles.space(copy.path)).freeBytes < SPARE_BYTES)
      await this.#run('sync', '-f', copy.path)
    const aside = (await this.#aside()) ?? (await this.#create(name, { [SET_ASIDE_LABEL]: volume }))
    await this.#run('mkdir', '-p', aside.path)
    if (!(await this.#isEmpty(aside))) throw this.#nameInUse()
    let target = await this.#target()
    if (!target) await setMarker(deps, aside, CREATED, true)
    target ??= await this.#create(volume, labels)
    await setMarker(deps, aside, COPYING, !(await this.#canRename(target, copy)))
    await (await this.#method(copy, aside)).begin()
    await setMarker(deps, aside, 'clearing', true)
    return 'clearing'
  }

  async #undo(aside: LocalEngineVolume, phase: Phase): Promise<void> {
    const deps = this.#deps
    const { volume, copy: name } = this.#source
    await setMarker(deps, aside, COMPLETE, false)
    const labels: LocalEngineVolume['labels'] = isCopyName(name)
      ? {}
      : { [SET_ASIDE_LABEL]: volume }
    const found = await deps.volumes.inspect(name)
    const copy = found ?? (await this.#create(name, labels))
    const method = await this.#method(copy, aside)
    if (phase === 'exchanged')
      await method.reopen().then(() => this.#enter(aside, phase, 'filling'))
    if (phase !== 'clearing') {
      await method.unfill()
      // If a user removed the copy in mid-exchange, what has been moved back is not all of it.
      if (found || phase === 'exchanged') await setMarker(deps, copy, COMPLETE, true)
      await this.#enter(aside, 'filling', 'clearing')
    }
    await method.unclear()
    await setMarker(deps, aside, 'clearing', false)
  }

  async #method(copy: LocalEngineVolume, aside: LocalEngineVolume): Promise<ExchangeMethod> {
    const deps = this.#deps
    const { volume, labels, directory } = this.#source
    const target = (await this.#target()) ?? (await this.#create(volume, labels))
    const parts = { target, copy, aside, fileName: basename(directory) }
    if (await hasMarker(deps, aside, COPYING))
      return byCopying(deps, parts, this.#signal, this.#source.scope ?? undefined)
    return target.isHostPath ? byRenamingEntries(deps, parts) : byRenamingVolumes(deps, parts)
  }

  /** A rename would take the paths outside the scope along. */
  async #canRename(target: LocalEngineVolume, copy: LocalEngineVolume): Promise<boolean> {
    return !this.#source.scope && canRename(this.#deps, target, copy)
  }

  async #enter(aside: LocalEngineVolume, from: Phase, to: Phase): Promise<void> {
    const files = [besideData(aside, from), besideData(aside, to), dirname(aside.path)]
    await this.#run(...shellCommand('mv -T "$1" "$2" && sync "$3"', ...files))
  }

  /** A missing path is not created, because its disk may not be mounted. */
  async #target(): Promise<LocalEngineVolume | undefined> {
    const { directory } = this.#source
    const target = await findData(this.#deps, this.#source)
    if (target || directory === '') return target
    const message = `${directory} does not exist; mount its disk, or create it`
    throw new StatusError('FailedPrecondition', message)
  }

  async #aside(): Promise<LocalEngineVolume | undefined> {
    const { volume, aside: name } = this.#source
    const aside = name === '' ? undefined : await this.#deps.volumes.inspect(name)
    if (aside && aside.labels[SET_ASIDE_LABEL] !== volume) return undefined
    return aside
  }

  async #requireSingleFile({ path }: LocalEngineVolume): Promise<void> {
    const { directory } = this.#source
    const list = ['-mindepth', '1', '-maxdepth', '1', '-printf', '%y %P/']
    if ((await this.#run('find', path, ...list)) === `f ${basename(directory)}/`) return
    const message = `${directory} is a file, but the checkpoint has a directory; replace the file with an empty directory`
    throw new StatusError('FailedPrecondition', message)
  }

  #nameInUse(): StatusError {
    const message = `volume name ${this.#source.aside} is already in use on the node`
    return new StatusError('FailedPrecondition', message)
  }

  /** The engine would return an existing volume instead of failing. */
  async #create(name: string, labels: LocalEngineVolume['labels']): Promise<LocalEngineVolume> {
    const { volumes } = this.#deps
    if (await volumes.inspect(name)) throw this.#nameInUse()
    return volumes.create({ name, labels, options: {} })
  }

  async #removeIfEmpty(volume: LocalEngineVolume): Promise<void> {
    if (await this.#isEmpty(volume)) await removeVolume(this.#deps, volume)
  }

  async #isEmpty({ path }: LocalEngineVolume): Promise<boolean> {
    if ((await this.#deps.hostFiles.kind(path)) === '') return true
    return (await this.#run('find', path, '-mindepth', '1', '-print', '-quit')) === ''
  }

  #run(...argv: readonly string[]): Promise<string> {
    return runTool(this.#deps.commands, LONG_MS, argv)
  }
}

/** Checks the exchanges, and that the engine's disk has room for all that have to copy data. */
export async function verifyAll(
  deps: CheckpointDeps,
  sources: readonly CheckpointSource[],
  signal: AbortSignal,
): Promise<void> {
  let neededBytes = 0
  for (const source of sources) neededBytes += await new Exchange(deps, source, signal).verify()
  const [first] = sources
  if (!first || neededBytes === 0) return
  const { path } = await requireComplete(deps, first)
  await requireRoom(deps, dirname(dirname(path)), neededBytes - SPARE_BYTES / 2)
}

/** Unlike a checkpoint, a rollback may use the disk's reserve, because the stack is down. */
async function requireRoom(deps: CheckpointDeps, directory: string, bytes: number): Promise<void> {
  const { freeBytes } = await deps.largeFiles.space(directory)
  if (bytes <= freeBytes) return
  const message = `not enough disk space in ${directory}: restoring the data needs ${humanSize(bytes)}, but only ${humanSize(freeBytes)} is free`
  throw new StatusError('ResourceExhausted', message)
}
