// Decides which image to try to remove next. This module performs no I/O.
import { shortName } from '../../services/spec/image.ts'
import type { StoredContainer, StoredImage } from './engine-storage.ts'
import type { LedgerEntry } from './ledger.ts'
import { NEW_IMAGE_HOLD_MS } from './tracker.ts'

export interface RemovalCandidate {
  readonly id: string
  readonly usedAtMs: number
  /** Containers of finished tasks, which must be removed first. */
  readonly containers: readonly StoredContainer[]
}

export interface CandidateInput {
  readonly entries: ReadonlyMap<string, LedgerEntry>
  readonly images: readonly StoredImage[]
  readonly containers: readonly StoredContainer[]
  /** Whether a container may be removed in order to remove its image. */
  readonly isDisposable: (container: StoredContainer) => boolean
  /** IDs of the images that were already considered. */
  readonly tried: ReadonlySet<string>
  readonly nowMs: number
}

/** Returns the least recently used image that nothing on this node depends on. */
export function nextCandidate(input: CandidateInput): RemovalCandidate | undefined {
  const { entries, images, tried, nowMs } = input
  const parents = new Set(images.map(({ parentId }) => parentId))
  const users = Map.groupBy(input.containers, ({ ImageID }) => ImageID)
  let oldest: RemovalCandidate | undefined
  for (const image of images) {
    const { id } = image
    const entry = entries.get(id)
    if (!entry || tried.has(id) || parents.has(id) || !isRemovable(image, entry, nowMs)) continue
    const containers = users.get(id) ?? []
    if (entry.usedAtMs < (oldest?.usedAtMs ?? Infinity) && containers.every(input.isDisposable))
      oldest = { id, usedAtMs: entry.usedAtMs, containers }
  }
  return oldest
}

/** False if the image is on hold, or if a user has tagged it directly on the engine. */
export function isRemovable({ tags }: StoredImage, entry: LedgerEntry, nowMs: number): boolean {
  const heldForMs = entry.heldUntilMs - nowMs
  // A longer hold means that the clock was set back.
  const isHeld = heldForMs > 0 && heldForMs <= NEW_IMAGE_HOLD_MS
  return !isHeld && tags.every(tag => entry.tags.includes(shortName(tag)))
}
