// Reads and changes the marks of a volume or host path. See DataMark.
import type { DataMark, Volume } from '../../../proto/index.ts'
import { directoryOn } from '../../../services/data/bound-volume.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { bindDevice } from '../../../services/data/volume-driver.ts'

interface Marked {
  readonly marks: readonly DataMark[]
}

export function findMark(data: Marked | undefined, nodeId: string): DataMark | undefined {
  return data?.marks.find(mark => mark.nodeId === nodeId)
}

/** Returns the mark that the node must find, or '' if the data has no mark there. */
export function markOn(data: Marked | undefined, nodeId: string): string {
  return findMark(data, nodeId)?.mark ?? ''
}

export function marksExcept({ marks }: Marked, ...nodeIds: readonly string[]): readonly DataMark[] {
  return marks.filter(({ nodeId }) => !nodeIds.includes(nodeId))
}

/** Returns the host path that has the volume's data on the node, or else the volume's name. */
export function markedSource(volume: Volume, nodeId: string): string {
  return directoryOn(volume, nodeId) ?? bindDevice(volume.spec?.options ?? {}) ?? nameOf(volume)
}
