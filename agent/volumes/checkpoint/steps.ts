// Runs the steps of a CheckpointOrder.
// @see docs/design/checkpoints.md
import { type CheckpointOrder, type CheckpointSource, v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { withDirectories } from '../directories.ts'
import { removeCopies, setCopiesAside } from './copies.ts'
import { Exchange, verifyAll } from './exchange.ts'
import { copyLeftPath, requireLeftPath } from './left-path.ts'
import { type CheckpointContext, type CheckpointDeps, takeCopies } from './take.ts'

const { Step } = v1.CheckpointOrder

/** Returns the volumes on which the request cancels earlier work (see LatestWork). */
export function checkpointVolumes({ step, sources }: CheckpointOrder): readonly string[] {
  if (step === Step.VERIFY) return []
  if (step === Step.SET_ASIDE) return sources.flatMap(({ copy, aside }) => [copy, aside])
  return sources.flatMap(({ volume, copy, aside }) => [volume, copy, aside].filter(Boolean))
}

/** Copying only reads a source, so it shares the source with backups and other checkpoints. */
export function checkpointLanes({ step, sources }: CheckpointOrder): ReadonlyMap<string, string> {
  return new Map(step === Step.TAKE ? sources.map(({ volume, copy }) => [volume, copy]) : [])
}

export function runCheckpointStep(
  engine: CheckpointDeps,
  order: CheckpointOrder,
  context: CheckpointContext,
): Promise<void> {
  const { step, sources } = order
  const { signal } = context
  if (step === Step.REMOVE) return removeCopies(engine, sources)
  if (step === Step.SET_ASIDE) return setCopiesAside(engine, sources)
  const run = (deps: CheckpointDeps): Promise<void> => {
    if (step === Step.TAKE) return takeCopies(deps, order, context)
    if (step === Step.VERIFY) return verifySources(deps, sources, signal)
    if (step === Step.EXCHANGE) return exchangeAll(deps, sources, signal)
    if (step === Step.REVERT) return revertAll(deps, sources, signal)
    throw new StatusError('Unimplemented', 'this node does not support this checkpoint operation')
  }
  const paths = sources.filter(({ directory }) => directory !== '')
  const directories = new Map(paths.map(({ volume, directory }) => [volume, directory]))
  return withDirectories(engine, directories, run, 'checkpoint')
}

async function verifySources(
  deps: CheckpointDeps,
  sources: readonly CheckpointSource[],
  signal: AbortSignal,
): Promise<void> {
  for (const { leftAt } of sources) if (leftAt) await requireLeftPath(deps, leftAt)
  const copied = sources.filter(({ leftAt }) => !leftAt)
  await verifyAll(deps, copied, signal)
}

/** Checks all sources before it changes any of them. */
async function exchangeAll(
  deps: CheckpointDeps,
  sources: readonly CheckpointSource[],
  signal: AbortSignal,
): Promise<void> {
  const untouched: CheckpointSource[] = []
  for (const source of sources) {
    const exchange = new Exchange(deps, source, signal)
    const phase = await exchange.phase()
    if (phase !== 'exchanged') await exchange.requireUnused()
    if (phase === undefined) untouched.push(source)
  }
  for (const source of untouched) await copyLeftPath(deps, source, signal)
  await verifyAll(deps, untouched, signal)
  for (const source of sources) await new Exchange(deps, source, signal).run()
}

async function revertAll(
  deps: CheckpointDeps,
  sources: readonly CheckpointSource[],
  signal: AbortSignal,
): Promise<void> {
  // One directory may be inside another, so the exchanges are undone in reverse order.
  const exchanges = sources.map(source => new Exchange(deps, source, signal)).toReversed()
  for (const exchange of exchanges) if (await exchange.phase()) await exchange.requireUnused()
  for (const exchange of exchanges) await exchange.revert()
}
