// Fetches a checkpoint's copy from another node, after its volume has moved to this one.
// @see docs/design/checkpoints.md#after-a-move
import type { FetchVolume } from '../../../proto/index.ts'
import { hasCode } from '../../../runtime/errors.ts'
import { runScript } from '../local-copy/tools.ts'
import { suspectFiles } from '../move-listing.ts'
import { fetchByRsync } from '../rsync.ts'
import { fillWithinReserve } from '../space.ts'
import { COMPLETE, setMarker } from '../swap/files.ts'
import { openStaging, SPARE_BYTES } from '../swap/staging.ts'
import { fetchSeedRecord, requireOffer, requireRsync } from '../transfer.ts'
import { addSpare, removeCopies } from './copies.ts'
import type { CheckpointDeps } from './take.ts'

/**
 * A repeated request continues with the files that have arrived. It compares them by content,
 * because the source may be a user's directory.
 * @throws StatusError ResourceExhausted if the copy does not fit, in which case it is removed
 */
export async function receiveCopy(
  deps: CheckpointDeps,
  name: string,
  fetch: FetchVolume,
  signal: AbortSignal,
): Promise<void> {
  const { links } = deps
  const offer = requireOffer(fetch)
  await requireRsync(deps)
  const copy = await openStaging(deps, name)
  const { path } = copy
  await setMarker(deps, copy, COMPLETE, false)
  try {
    const totalBytes = offer.totalBytes + SPARE_BYTES
    await fillWithinReserve(deps, { path, totalBytes }, signal, async signal => {
      const pass = { path, isInUse: false, hasHoles: !offer.solid, signal, onProgress() {} }
      await suspectFiles(deps, pass, path)
      await fetchByRsync(await links.connect(offer, fetch.fromNodeId), pass)
      await fetchSeedRecord(deps, fetch, path, signal)
      await addSpare(deps, copy, pass)
    })
  } catch (error) {
    if (hasCode(error, 'ResourceExhausted')) await removeCopies(deps, [{ copy: name }])
    throw error
  }
  await runScript(deps, { isInUse: false, signal }, ['sync -f "$1"', path])
  await setMarker(deps, copy, COMPLETE, true)
}
