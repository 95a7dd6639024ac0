// Predicts whether a stack's restore fits on its nodes. The nodes check again when they restore.
import pLimit from 'p-limit'
import type { RestoreSpace, Volume } from '../../../../../proto/index.ts'
import { abortAfter } from '../../../../../runtime/deadline.ts'
import { messageOf, StatusError } from '../../../../../runtime/errors.ts'
import { humanSize } from '../../../../../services/format/size.ts'
import { nodeNameOf } from '../../../../../services/model/object-names.ts'
import { measureRestore } from '../../../../data/volumes/restore/order.ts'
import type { ControlDeps } from '../../../deps.ts'

const CONCURRENT_VOLUMES = 4

/**
 * @param volumes as they are once their restore has begun
 * @returns warnings
 * @throws StatusError ResourceExhausted if a node certainly lacks the space
 */
export async function checkSpace(
  deps: ControlDeps,
  volumes: readonly Volume[],
  limitMs: number,
): Promise<readonly string[]> {
  const { clock, store, openStream } = deps
  if (!openStream) return []
  const byNode = Map.groupBy(volumes, ({ move }) => move?.toNodeId ?? '')
  const check = async (nodeId: string, local: readonly Volume[], signal: AbortSignal) => {
    const host = store.view(tx => nodeNameOf(tx, nodeId))
    let spaces: readonly RestoreSpace[]
    try {
      spaces = await pLimit(CONCURRENT_VOLUMES).map(local, volume =>
        measureRestore({ ...deps, openStream }, volume, signal),
      )
    } catch (error) {
      const cause = signal.aborted ? 'measuring the backup took too long' : messageOf(error)
      return [`could not check whether the restore fits on ${host}: ${cause}`]
    }
    return checkNode(host, spaces)
  }
  const warnings = await abortAfter(clock, limitMs, signal =>
    Promise.all([...byNode].map(([nodeId, local]) => check(nodeId, local, signal))),
  )
  return warnings.flat()
}

function checkNode(host: string, spaces: readonly RestoreSpace[]): readonly string[] {
  const { freeBytes = 0, reserveBytes = 0 } = spaces[0] ?? {}
  const total = (some: readonly RestoreSpace[]): number =>
    some.reduce((sum, { bytes }) => sum + bytes, 0)
  const [least, most] = [total(spaces.filter(({ sparse }) => !sparse)), total(spaces)]
  if (freeBytes - most >= reserveBytes) return []
  const facts = `it needs ${least < most ? 'up to ' : ''}${humanSize(most)} and must leave ${humanSize(reserveBytes)} free, but only ${humanSize(freeBytes)} is free`
  if (freeBytes - least >= reserveBytes) return [`the restore may not fit on ${host}: ${facts}`]
  throw new StatusError(
    'ResourceExhausted',
    `the restore does not fit on ${host}: ${facts}; free some disk space there first`,
  )
}
