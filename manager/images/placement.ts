// Decides which nodes store copies of built images and bundles. This module performs no I/O.
import { hash } from 'node:crypto'
import { type Node, NodeAvailability } from '../../proto/index.ts'

export const CONTENT_COPIES = 2

const isDrained = (node: Node): boolean => node.spec?.availability === NodeAvailability.DRAIN

export const acceptsCopies = (node: Node): boolean =>
  !isDrained(node) && !node.description?.diskPressure

/** Sorts nodes in an order that differs between groups, and that every leader agrees on. */
export function inStorageOrder(nodes: readonly Node[], group: string): Node[] {
  return nodes
    .map(node => ({
      node,
      rank: hash('sha256', `${group} ${node.id}`, 'buffer').readUInt32BE(),
    }))
    .toSorted((a, b) => a.rank - b.rank)
    .map(({ node }) => node)
}

/** A copy on a drained node does not count, because the node may be about to leave. */
export function hasEnoughCopies(holders: readonly Node[]): boolean {
  return holders.filter(node => !isDrained(node)).length >= CONTENT_COPIES
}

/**
 * Returns the nodes that could take the next copy, best first, or none if no copy is due. A drained
 * node is used only if there would otherwise be a single copy.
 * @param ready the ready nodes that are able to store the content
 */
export function copyTargets(
  ready: readonly Node[],
  holderIds: readonly string[],
  group: string,
): Node[] {
  const holders = ready.filter(({ id }) => holderIds.includes(id))
  if (holders.length === 0 || hasEnoughCopies(holders)) return []
  const architectureOf = (node: Node): string => node.description?.platform?.architecture ?? ''
  const architectures = new Set(holders.map(architectureOf))
  const cost = (node: Node): number =>
    2 * Number(isDrained(node)) + Number(!architectures.has(architectureOf(node)))
  const candidates = ready
    .filter(node => !holders.includes(node) && !node.description?.diskPressure)
    .filter(node => !isDrained(node) || holders.length < CONTENT_COPIES)
  return inStorageOrder(candidates, group).toSorted((a, b) => cost(a) - cost(b))
}
