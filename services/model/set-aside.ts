// Data that Skein stops using remains on its node as a labeled volume, until a user removes it.
// @see docs/design/volumes.md#set-aside-data
import type { Volume } from '../../proto/index.ts'

/** Label on a volume that holds set-aside data. Its value says where the data came from. */
export const SET_ASIDE_LABEL = 'io.skein.set-aside'

/**
 * Returns the name of the volume that holds another volume's previous data after a move or restore.
 */
export function setAsideName(volume: string, moveId: string): string {
  return `${volume}-before-${moveId.slice(0, 8)}`
}

/** Returns where the volume's data came from, or undefined unless it is set aside. */
export function setAsideFrom({ spec }: Pick<Volume, 'spec'>): string | undefined {
  return spec?.annotations?.labels[SET_ASIDE_LABEL]
}
