// One pass of a move between two local agents.
import { fetchVolume, offerVolume } from '../../../agent/volumes/transfer.ts'
import type { Side } from './two-nodes.ts'

interface PassOptions {
  readonly last?: boolean
  /** The result of the previous pass. */
  readonly changedSinceMs?: number
  /** False if one of the agents or the leader has release 0.6, which knows no listings. */
  readonly isListed?: boolean
}

/** Copies the volume `db`. @returns the time that the next pass receives */
export async function movePass(
  from: Side,
  to: Side,
  { last = false, changedSinceMs = 0, isListed = true }: PassOptions = {},
): Promise<number> {
  const opened = await offerVolume(from, 'db', { toNodeId: to.nodeId, last })
  const { listingToken: _, ...unlisted } = opened.offer
  const offer = isListed ? opened.offer : unlisted
  const fetch = { fromNodeId: from.nodeId, offer, changedSinceMs, last }
  const { signal } = new AbortController()
  await fetchVolume(to, { volume: 'db', moveId: 'm1', fetch }, signal, () => undefined).finally(
    () => opened.close(),
  )
  return offer.atMs
}
