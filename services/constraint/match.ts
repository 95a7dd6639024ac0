import { type Node, NodeRole } from '../../proto/index.ts'
import { nodeAddress } from '../node/node.ts'
import { contains, tryIpToNumber } from '../net/ip.ts'
import type { Constraint } from './parse.ts'
import { isOutdated } from '../node/outdated.ts'
import { SEAL_NODE_LABEL } from '../seal/constraint.ts'

/**
 * Whether the node satisfies the constraint. A value that the node does not have is treated as an
 * empty string, so `==` is false and `!=` is true. `node.role` is the node's current role, and the
 * architecture is compared exactly as the engine reports it.
 */
export function matches(constraint: Constraint, node: Node): boolean {
  if (constraint.label === SEAL_NODE_LABEL) return !isOutdated(node)
  const equal =
    constraint.key === 'node.ip'
      ? addressIn(constraint, node)
      : sameText(valueOf(constraint, node), constraint.value)
  return constraint.operator === '==' ? equal : !equal
}

/** Compares two strings, ignoring case. The fast paths matter because this runs for every node. */
function sameText(a: string, b: string): boolean {
  return a === b || (a.length === b.length && a.toLowerCase() === b.toLowerCase())
}

/** Whether the node satisfies all constraints. */
export function matchesAll(constraints: readonly Constraint[], node: Node): boolean {
  for (const constraint of constraints) if (!matches(constraint, node)) return false
  return true
}

/**
 * Returns the value of a node's label, or an empty string if it is not set. Spread preferences
 * group nodes by this value.
 */
export function labelValue(
  key: 'node.labels' | 'engine.labels',
  label: string,
  node: Node,
): string {
  const labels =
    key === 'node.labels' ? node.spec?.annotations?.labels : node.description?.engine?.labels
  return (labels !== undefined && Object.hasOwn(labels, label) ? labels[label] : undefined) ?? ''
}

function valueOf(constraint: Constraint, node: Node): string {
  switch (constraint.key) {
    case 'node.id':
      return node.id
    case 'node.hostname':
      return node.description?.hostname ?? ''
    case 'node.ip':
      return nodeAddress(node)
    case 'node.role':
      return node.role === NodeRole.MANAGER ? 'manager' : 'worker'
    case 'node.platform.os':
      return node.description?.platform?.os ?? ''
    case 'node.platform.arch':
      return node.description?.platform?.architecture ?? ''
    case 'node.labels':
    case 'engine.labels':
      return labelValue(constraint.key, constraint.label, node)
  }
}

function addressIn(constraint: Constraint, node: Node): boolean {
  const address = tryIpToNumber(nodeAddress(node))
  return constraint.subnet !== undefined && address !== undefined
    ? contains(constraint.subnet, address)
    : false
}
