// Predicts whether restores and moves fit on their nodes. The nodes check again when they copy.
import pLimit from 'p-limit'
import type { RestoreSpace, Volume } from '../../../proto/index.ts'
import { abortAfter } from '../../../runtime/deadline.ts'
import { messageOf, StatusError } from '../../../runtime/errors.ts'
import { humanSize } from '../../../services/format/size.ts'
import { nodeNameOf } from '../../../services/kinds/object-names.ts'
import { measureMove } from '../../data/volumes/move/measure.ts'
import type { ControlDeps } from '../deps.ts'

const CONCURRENT_VOLUMES = 4

export interface SpaceProblem {
  readonly text: string
  /** Whether the node certainly lacks the space. */
  readonly isCertain?: boolean
}

/**
 * @param volumes as they are once their restore or move has begun
 * @returns warnings
 * @throws StatusError ResourceExhausted if a node certainly lacks the space
 */
export async function checkSpace(
  deps: ControlDeps,
  volumes: readonly Volume[],
  limitMs: number,
): Promise<readonly string[]> {
  const problems = await spaceProblems(deps, volumes, limitMs)
  const certain = problems.find(({ isCertain }) => isCertain)
  if (certain) throw new StatusError('ResourceExhausted', certain.text)
  return problems.map(({ text }) => text)
}

/** Like checkSpace(), but never throws. */
export async function spaceProblems(
  deps: ControlDeps,
  volumes: readonly Volume[],
  limitMs: number,
): Promise<readonly SpaceProblem[]> {
  const { clock, store, openStream } = deps
  if (!openStream || volumes.length === 0) return []
  const byNode = Map.groupBy(volumes, ({ move }) => move?.toNodeId ?? '')
  const check = async (nodeId: string, local: readonly Volume[], signal: AbortSignal) => {
    const host = store.view(tx => nodeNameOf(tx, nodeId))
    let spaces: readonly RestoreSpace[]
    try {
      spaces = await pLimit(CONCURRENT_VOLUMES).map(local, volume =>
        measureMove({ ...deps, openStream }, volume, signal),
      )
    } catch (error) {
      const cause = signal.aborted ? 'measuring it took too long' : messageOf(error)
      return [{ text: `could not check whether the data fits on ${host}: ${cause}` }]
    }
    return checkNode(host, spaces)
  }
  const problems = await abortAfter(clock, limitMs, signal =>
    Promise.all([...byNode].map(([nodeId, local]) => check(nodeId, local, signal))),
  )
  return problems.flat()
}

function checkNode(host: string, spaces: readonly RestoreSpace[]): readonly SpaceProblem[] {
  const { freeBytes = 0, reserveBytes = 0 } = spaces[0] ?? {}
  const total = (some: readonly RestoreSpace[]): number =>
    some.reduce((sum, { bytes }) => sum + bytes, 0)
  const [least, most] = [total(spaces.filter(({ sparse }) => !sparse)), total(spaces)]
  if (freeBytes - most >= reserveBytes) return []
  const facts = `it needs ${least < most ? 'up to ' : ''}${humanSize(most)} and must leave ${humanSize(reserveBytes)} free, but only ${humanSize(freeBytes)} is free`
  if (freeBytes - least >= reserveBytes)
    return [{ text: `the data may not fit on ${host}: ${facts}` }]
  const text = `the data does not fit on ${host}: ${facts}; free some disk space there first`
  return [{ text, isCertain: true }]
}
