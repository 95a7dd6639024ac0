// Determines which nodes serve routes, and why the others do not.
import { type Node, NodeState, type RouteNodeStatus } from '../../../proto/index.ts'
import { matchesAll } from '../../../services/constraint/match.ts'
import { parseConstraint } from '../../../services/constraint/parse.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { isConnected } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'

type NodeVerdict = Pick<RouteNodeStatus, 'state' | 'problem' | 'next'>

export function nodeStatuses(tx: ReadTx): readonly RouteNodeStatus[] {
  const texts = tx.cluster().spec?.proxy?.constraints ?? []
  const constraints = texts.map(text => parseConstraint(text))
  const excluded = {
    state: 'excluded',
    problem: `it does not match the proxy's constraints (${texts.join(', ')})`,
    next: '',
  }
  return tx
    .list('node')
    .map(node => ({
      nodeId: node.id,
      name: nodeName(node),
      ...(matchesAll(constraints, node) ? verdictOf(node) : excluded),
    }))
    .sort((a, b) => naturalCompare(a.name, b.name))
}

function verdictOf(node: Node): NodeVerdict {
  if (!isConnected(node) || node.status?.state === NodeState.SUSPECT)
    return {
      state: 'disconnected',
      problem:
        'it is not connected; if its proxy is running, it serves the routes that it last received',
      next: `skein node inspect --pretty ${nodeName(node)}`,
    }
  const { running = false, problem = '', next = '' } = node.description?.proxy ?? {}
  if (running) return { state: 'serving', problem, next }
  if (problem !== '') return { state: 'failed', problem, next }
  return { state: 'starting', problem: 'its proxy has not started yet', next: '' }
}
