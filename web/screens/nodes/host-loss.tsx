import type { HostLossRisk } from '../../../proto/index.ts'
import { control } from '../../live/call.ts'
import { useQuery } from '../../live/query.ts'
import { nodes, tables } from '../../live/store.ts'
import { Section } from '../../parts/section.tsx'
import { type Column, Table } from '../../parts/table.tsx'

const COLUMNS: readonly Column<HostLossRisk & { readonly id: string }>[] = [
  { head: 'Service', cell: risk => <a href={`#/services/${risk.serviceId}`}>{risk.service}</a> },
  { head: 'Lost node', cell: risk => risk.node },
  {
    head: 'Replicas left',
    cell: ({ replicas, leftReplicas }) => `${leftReplicas}/${replicas}`,
    className: 'number',
  },
  { head: 'Reason', cell: risk => risk.reason },
]

/** Lists the replicas that would stay down if one node were lost. */
export function HostLossAdvice() {
  const sizes = [nodes.value.length, tables.service.value.size]
  const hostLoss = useQuery(() => control.listProblems({ hostLoss: true }), sizes).data?.hostLoss
  if (!hostLoss || hostLoss.risks.length + hostLoss.crowdedGroups.length === 0) return null
  const rows = hostLoss.risks.map(risk => ({ ...risk, id: `${risk.serviceId} ${risk.nodeId}` }))
  return (
    <Section title="If one node is lost">
      {hostLoss.checkedNodes < hostLoss.nodes && (
        <p>Checked the {hostLoss.checkedNodes} nodes most at risk.</p>
      )}
      {hostLoss.crowdedGroups.map(({ name, node, members, membersOnNode, remedy }) => (
        <p key={remedy}>
          Group {name} has {membersOnNode} of its {members} members on {node}. To spread them, run{' '}
          <code>{remedy}</code>.
        </p>
      ))}
      {rows.length > 0 && <Table label="Replicas at risk" columns={COLUMNS} rows={rows} />}
    </Section>
  )
}
