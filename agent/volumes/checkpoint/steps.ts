// Runs the steps of a CheckpointOrder.
// @see docs/design/checkpoints.md
import { type CheckpointOrder, type CheckpointSource, v1 } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { withDirectories } from '../directories.ts'
import { deleteVolumes, placeCopies, requireRoomForCopies } from './clone.ts'
import { removeCopies, setCopiesAside } from './copies.ts'
import { exchangeAll, revertAll, verifyAll } from './exchange.ts'
import { requireLeftPath } from './left-path.ts'
import { type CheckpointContext, type CheckpointDeps, takeCopies } from './take.ts'

const { Step } = v1.CheckpointOrder

/** Returns the volumes on which the request cancels earlier work (see LatestWork). */
export function checkpointVolumes({ step, sources }: CheckpointOrder): readonly string[] {
  if (step === Step.VERIFY || step === Step.MEASURE) return []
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
  if (step === Step.PLACE) return placeCopies(engine, sources)
  if (step === Step.DELETE) return deleteVolumes(engine, sources)
  const run = (deps: CheckpointDeps): Promise<void> => {
    if (step === Step.TAKE) return takeCopies(deps, order, context)
    if (step === Step.MEASURE) return requireRoomForCopies(deps, sources, signal)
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
