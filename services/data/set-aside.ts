// Data that Skein stops using remains on its node as a labeled volume, until a user removes it.
// @see docs/design/volumes.md#set-aside-data
import type { SetAside, Volume } from '../../proto/index.ts'

/** Label on a volume that holds set-aside data. Its value says where the data came from. */
export const SET_ASIDE_LABEL = 'io.skein.set-aside'

/**
 * Returns the name of the volume that holds another volume's previous data after a move or restore.
 */
export function setAsideName(volume: string, moveId: string): string {
  return `${volume}-before-${moveId.slice(0, 8)}`
}

export const SET_ASIDE_MARKER = '.set-aside-'

/** Name suffix of a container that its node has set aside. The ID makes the name unique. */
export function setAsideSuffix(containerId: string): string {
  return `${SET_ASIDE_MARKER}${containerId.slice(0, 12)}`
}

/** Where set-aside data came from. An anonymous volume is identified by its slot and target. */
export type SetAsideOrigin =
  | { readonly kind: 'volume'; readonly name: string }
  | { readonly kind: 'slot'; readonly slot: string; readonly target: string }
  | { readonly kind: 'container'; readonly name: string }

type LabeledVolume = Pick<Volume, 'spec' | 'setAside'>

/** Returns where the volume's data came from, or undefined unless it is set aside. */
export function setAsideOrigin(volume: LabeledVolume): SetAsideOrigin | undefined {
  const from = setAsideFrom(volume)
  if (from === undefined) return undefined
  if (volume.setAside?.containerId) return { kind: 'container', name: from }
  // The names of volumes and slots cannot contain a colon, but a target can.
  const colon = from.indexOf(':')
  if (colon === -1) return { kind: 'volume', name: from }
  return { kind: 'slot', slot: from.slice(0, colon), target: from.slice(colon + 1) }
}

/** Like setAsideOrigin(), but returns the label as users see it. */
export function setAsideFrom({ spec }: Pick<Volume, 'spec'>): string | undefined {
  return spec?.annotations?.labels[SET_ASIDE_LABEL]
}

export function isSetAsideVolume(volume: Pick<Volume, 'spec'>): boolean {
  return setAsideFrom(volume) !== undefined
}

/**
 * Whether the volume has earlier data of the engine volume `name`. If that volume is anonymous, the
 * label specifies its slot instead.
 */
export function isSetAsideFrom(volume: LabeledVolume, name: string): boolean {
  const origin = setAsideOrigin(volume)
  if (origin?.kind !== 'slot') return origin?.kind === 'volume' && origin.name === name
  return volume.spec?.annotations?.name.startsWith(setAsideName(name, '')) ?? false
}

/** A volume that was found on an engine has only the label. */
export function setAsideOf({ setAside, meta }: Volume): SetAside {
  const atMs = meta?.createdAtMs ?? 0
  return (
    setAside ?? {
      reason: '',
      atMs,
      dataId: '',
      partial: false,
      path: '',
      checkpointCopies: {},
      containerId: '',
      containerVolumes: [],
    }
  )
}

/** Identifies an anonymous volume by its place, which outlasts the volume's name. */
export function slotVolumeName(service: string, slot: number, target: string): string {
  return `${service}.${slot}:${target}`
}
