import { Plus } from 'lucide-preact'
import type { Node } from '../../../proto/index.ts'
import { nodeAddress } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { roleName } from '../../../services/kinds/enum-names.ts'
import { nodes, tables, tasksByNode } from '../../live/store.ts'
import { loadOf, type NodeLoad } from '../../model/load.ts'
import { isWanted, nodeDisplayState } from '../../model/display-state.ts'
import {
  type CurrentUsage,
  fullnessOf,
  NODE_RESOURCES,
  percent,
} from '../../model/node-fullness.ts'
import { count } from '../../model/text.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { NodeBar, useNodeUsage } from '../../parts/node-bars.tsx'
import { Page } from '../../parts/page.tsx'
import { Status } from '../../parts/shape.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { HostLossAdvice } from './host-loss.tsx'
import './nodes.css'

const tasksOn = ({ id }: Node) => (tasksByNode.value.get(id) ?? []).filter(isWanted)
const reservedOn = (node: Node): NodeLoad => loadOf(node, tasksOn(node), tables.service.value)

const FIRST: readonly Column<Node>[] = [
  {
    head: 'Name',
    cell: node => <a href={`#/nodes/${node.id}`}>{nodeName(node)}</a>,
    sort: nodeName,
  },
  {
    head: 'State',
    cell: node => {
      const [look, text] = nodeDisplayState(node)
      return <Status look={look} text={text} />
    },
    sort: node => nodeDisplayState(node)[1],
  },
  {
    head: 'Role',
    cell: ({ role, manager }) => (manager?.leader ? 'leader' : roleName(role)),
    sort: node => -node.role,
  },
  {
    head: 'Tasks',
    cell: node => tasksOn(node).length,
    sort: node => tasksOn(node).length,
    className: 'number',
  },
]
const LAST: readonly Column<Node>[] = [
  {
    head: 'Reserved',
    cell: node => {
      const { share, text } = reservedOn(node)
      return <span title={text}>{share === 0 ? 'none' : percent(share)}</span>
    },
    sort: node => -reservedOn(node).share,
    className: 'number',
    isExtra: true,
  },
  { head: 'Address', cell: nodeAddress, isExtra: true },
  { head: 'Engine', cell: ({ description }) => description?.engine?.version, isExtra: true },
]

function usageColumns(usage: ReadonlyMap<string, CurrentUsage>): readonly Column<Node>[] {
  return NODE_RESOURCES.map(resource => ({
    head: resource,
    cell: node =>
      nodeDisplayState(node)[0] !== 'lost' && (
        <NodeBar node={node} usage={usage.get(node.id)} resource={resource} />
      ),
    sort: node => -(fullnessOf(node, usage.get(node.id), resource)?.share ?? 0),
    className: 'fullness',
  }))
}

export function Nodes() {
  const columns = [...FIRST, ...usageColumns(useNodeUsage()), ...LAST]
  const ready = nodes.value.filter(node => nodeDisplayState(node)[0] === 'running').length
  return (
    <Page
      title="Nodes"
      lead={`${ready} of ${count(nodes.value.length, 'node')} ready`}
      actions={
        <Allowed right="join">
          <LinkButton href="#/managers" icon={Plus} isPrimary>
            Add a node
          </LinkButton>
        </Allowed>
      }
    >
      <Table label="Nodes" columns={columns} rows={nodes.value} />
      <HostLossAdvice />
    </Page>
  )
}
