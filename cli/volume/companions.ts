// A move or restore also takes the other volumes that the same tasks mount.
import type { Volume, VolumeMoved } from '../../proto/index.ts'
import { leftDirectoryNote } from '../../services/data/bound-volume.ts'
import { displayName, nameOf } from '../../services/kinds/object-names.ts'
import type { Api } from '../connection.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import { bytesText } from '../output/pretty.ts'
import { anonymousVolumeTitles } from './titles.ts'

/**
 * Call this before the move or restore begins.
 * @returns a function for when it has ended, which lists the other volumes that it has moved, and
 * the directories that it has left behind
 */
export async function trackCompanions(
  api: Api,
): Promise<(volumeId: string) => Promise<readonly string[]>> {
  const { volumes: before } = await api.control.listVolumes({})
  return async volumeId => {
    const [{ volumes }, { nodes }] = await Promise.all([
      api.control.listVolumes({}),
      api.control.listNodes({}),
    ])
    const ended = volumes.find(({ id }) => id === volumeId)?.lastMove
    if (!ended) return []
    // The leader can add volumes after the request, so `VolumeMove.together` may be incomplete.
    const all = volumes.filter(({ lastMove }) => lastMove && isSameCommit(lastMove, ended))
    const others = ended.restored ? [] : all.filter(({ id }) => id !== volumeId)
    const titles = await anonymousVolumeTitles(api, others.map(nameOf))
    const moved = others.map(each => {
      const size = bytesText(each.lastMove?.totalBytes ?? 0)
      return `${titles.get(nameOf(each)) ?? displayName(each)} moved with it: ${size}`
    })
    const names = new NodeNameLookup(nodes)
    const left = before.filter(({ id }) => all.some(each => each.id === id))
    return [...moved, ...left.flatMap(each => directoryNotes(each, names, ended.restored))]
  }
}

/** Says which directory is left behind, given the volume as it was before a move or restore. */
export function directoryNotes(
  { directory }: Volume,
  names: NodeNameLookup,
  isRestored: boolean,
): readonly string[] {
  if (!directory?.nodeId) return []
  return [leftDirectoryNote(directory.path, names.of(directory.nodeId), isRestored)]
}

function isSameCommit(one: VolumeMoved, other: VolumeMoved): boolean {
  return one.error === '' && one.endedAtMs === other.endedAtMs && one.toNodeId === other.toNodeId
}
