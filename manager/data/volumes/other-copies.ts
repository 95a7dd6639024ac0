// When a volume's data is lost or missing, a copy that no task uses may have all of it: the host
// has joined as a new node, or the cluster was restored to a time before a move.
import { FixKind, type Node, type Volume } from '../../../proto/index.ts'
import { fixCommand, fixStep } from '../../../services/status/fix-steps.ts'
import { referenceTo } from '../../../services/node/node.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { findMark } from './marks.ts'
import { homeNodeIds } from './restore/state.ts'

/** Returns the nodes that have data which can take the place of the volume's only copy in use. */
export function otherCopyNodeIds(volume: Volume): readonly string[] {
  const [home = '', second] = homeNodeIds(volume)
  if (second !== undefined || volume.move) return []
  const others = volume.copies.map(({ nodeId }) => nodeId).filter(nodeId => nodeId !== home)
  return findMark(volume, home)?.inVolume ? [home, ...others] : others
}

/** Returns how to continue with another copy, or '' if there is no sign of one. */
export function otherCopyAdvice(volume: Volume, nodes: readonly Node[]): string {
  const [home, second] = homeNodeIds(volume)
  if (!home || second || volume.move || volume.directory?.backupOnly) return ''
  const name = nameOf(volume)
  const settle = (nodeName = 'NODE'): string =>
    fixCommand([fixStep(FixKind.FIX_SETTLE_VOLUME, { volume: name, nodeName })])
  const isMember = (nodeId: string): boolean => nodes.some(({ id }) => id === nodeId)
  const hosts = otherCopyNodeIds(volume)
    .filter(isMember)
    .map(id => referenceTo(id, nodes))
  if (hosts.length > 0)
    return `another copy of ${name} is on ${hosts.join(' and ')}; if it has the current data, run: ${settle(hosts.length > 1 ? undefined : hosts[0])}`
  const mayReturn = findMark(volume, home)?.moved || !isMember(home)
  return mayReturn ? `if the host with the data still exists, join it and run: ${settle()}` : ''
}
