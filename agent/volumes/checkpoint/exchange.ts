// Swaps a checkpoint's copies with the current data, or undoes that: the steps VERIFY, EXCHANGE
// and REVERT. In the dependencies, each source's volume refers to its data (see withDirectories()).
import { basename, dirname } from 'node:path'
import type { CheckpointSource } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { humanSize } from '../../../services/format/size.ts'
import { LONG_MS, runTool } from '../../tools/run-tool.ts'
import { type LocalEngineVolume, requireUnused } from '../engine-volumes.ts'
import { byCopying, canRename } from '../swap/copying.ts'
import { COMPLETE, removeVolume, setMarker } from '../swap/files.ts'
import { SPARE_BYTES } from '../swap/staging.ts'
import { Swap } from '../swap/swap.ts'
import { requireComplete } from './copies.ts'
import { findData } from './data.ts'
import { copyLeftPath } from './left-path.ts'
import { bytesInScope } from './scope.ts'
import type { CheckpointDeps } from './take.ts'

/** Checks the exchanges, and that the engine's disk has room for all that have to copy data. */
export async function verifyAll(
  deps: CheckpointDeps,
  sources: readonly CheckpointSource[],
  signal: AbortSignal,
): Promise<void> {
  let neededBytes = 0
  for (const source of sources) neededBytes += await verify(deps, source, signal)
  const [first] = sources
  if (!first || neededBytes === 0) return
  const { path } = await requireComplete(deps, first)
  await requireRoom(deps, dirname(dirname(path)), neededBytes - SPARE_BYTES / 2)
}

/** Checks all sources before it changes any of them. */
export async function exchangeAll(
  deps: CheckpointDeps,
  sources: readonly CheckpointSource[],
  signal: AbortSignal,
): Promise<void> {
  const untouched: CheckpointSource[] = []
  for (const source of sources) {
    const phase = await swapOf(deps, source, signal).phase()
    if (phase !== 'exchanged') await requireAllUnused(deps, source)
    if (phase === undefined) untouched.push(source)
  }
  for (const source of untouched) await copyLeftPath(deps, source, signal)
  await verifyAll(deps, untouched, signal)
  for (const source of sources) {
    await swapOf(deps, source, signal).run()
    // The copy is used up. It may be a set-aside volume, whose data is now in use again.
    const copy = await deps.volumes.inspect(source.copy)
    if (!copy) continue
    await setMarker(deps, copy, COMPLETE, false)
    await removeVolume(deps, copy)
  }
}

export async function revertAll(
  deps: CheckpointDeps,
  sources: readonly CheckpointSource[],
  signal: AbortSignal,
): Promise<void> {
  for (const source of sources)
    if (await swapOf(deps, source, signal).phase()) await requireAllUnused(deps, source)
  // One directory may be inside another, so the exchanges are undone in reverse order.
  for (const source of sources.toReversed())
    await swapOf(deps, source, signal).undo(async (copy, isWhole) => {
      if (isWhole) await setMarker(deps, copy, COMPLETE, true)
    })
}

function swapOf(deps: CheckpointDeps, source: CheckpointSource, signal: AbortSignal): Swap {
  const { volume, labels, copy, aside, directory } = source
  const selection = { fileName: basename(directory), scope: source.scope ?? undefined }
  return new Swap(deps, {
    target: { name: volume, labels, options: {} },
    staged: copy,
    aside,
    findTarget: () => findTarget(deps, source),
    requireStaged: () => requireComplete(deps, source),
    copying: {
      isNeeded: (target, staged) => needsCopying(deps, source, target, staged),
      method: parts => byCopying(deps, parts, selection, signal),
    },
  })
}

/**
 * Checks that an exchange can begin.
 * @returns the space that it needs on the engine's disk
 */
async function verify(
  deps: CheckpointDeps,
  source: CheckpointSource,
  signal: AbortSignal,
): Promise<number> {
  const copy = await requireComplete(deps, source)
  const target = await findTarget(deps, source)
  if (!target || !(await needsCopying(deps, source, target, copy))) return 0
  if (target.original !== undefined) await requireSingleFile(deps, source, copy)
  const pass = { isInUse: false, signal }
  const scope = source.scope ?? undefined
  const currentBytes = await bytesInScope(deps, pass, target.original ?? target.path, scope)
  const addedBytes = (await bytesInScope(deps, pass, copy.path, scope)) - currentBytes
  const directory = target.original === undefined ? target.path : dirname(target.original)
  await requireRoom(deps, directory, addedBytes)
  return currentBytes
}

/** A rename would take the paths outside the scope along. */
async function needsCopying(
  deps: CheckpointDeps,
  { scope }: CheckpointSource,
  target: LocalEngineVolume,
  copy: LocalEngineVolume,
): Promise<boolean> {
  return Boolean(scope) || !(await canRename(deps, target, copy))
}

/** A missing path is not created, because its disk may not be mounted. */
async function findTarget(
  deps: CheckpointDeps,
  source: CheckpointSource,
): Promise<LocalEngineVolume | undefined> {
  const target = await findData(deps, source)
  if (target || source.directory === '') return target
  const message = `${source.directory} does not exist; mount its disk, or create it`
  throw new StatusError('FailedPrecondition', message)
}

/** @throws StatusError FailedPrecondition if a running container mounts any of the data */
async function requireAllUnused(
  { volumes }: CheckpointDeps,
  { volume, copy, aside }: CheckpointSource,
): Promise<void> {
  await Promise.all([volume, copy, aside].map(name => requireUnused(volumes, name)))
}

async function requireSingleFile(
  { commands }: CheckpointDeps,
  { directory }: CheckpointSource,
  { path }: LocalEngineVolume,
): Promise<void> {
  const list = ['find', path, '-mindepth', '1', '-maxdepth', '1', '-printf', '%y %P/']
  if ((await runTool(commands, LONG_MS, list)) === `f ${basename(directory)}/`) return
  const message = `${directory} is a file, but the checkpoint has a directory; replace the file with an empty directory`
  throw new StatusError('FailedPrecondition', message)
}

/** Unlike a checkpoint, a rollback may use the disk's reserve, because the stack is down. */
async function requireRoom(deps: CheckpointDeps, directory: string, bytes: number): Promise<void> {
  const { freeBytes } = await deps.largeFiles.space(directory)
  if (bytes <= freeBytes) return
  const message = `not enough disk space in ${directory}: restoring the data needs ${humanSize(bytes)}, but only ${humanSize(freeBytes)} is free`
  throw new StatusError('ResourceExhausted', message)
}
