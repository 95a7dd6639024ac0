// One pass of a move between two local agents.
import { fetchVolume, offerVolume } from '../../../agent/volumes/transfer.ts'
import type { Side } from './two-nodes.ts'

interface PassOptions {
  readonly last?: boolean
  /** False if one of the agents or the leader has release 0.6, which knows no listings. */
  readonly isListed?: boolean
}

/** Copies the volume `db`. */
export async function movePass(
  from: Side,
  to: Side,
  { last = false, isListed = true }: PassOptions = {},
): Promise<void> {
  const opened = await offerVolume(from, 'db', { toNodeId: to.nodeId, last })
  const { listingToken: _, ...unlisted } = opened.offer
  const offer = isListed ? opened.offer : unlisted
  const fetch = { fromNodeId: from.nodeId, offer, last }
  const { signal } = new AbortController()
  await fetchVolume(to, { volume: 'db', moveId: 'm1', fetch }, signal, () => undefined).finally(
    () => opened.close(),
  )
}
