// The part of `skein status` that says what would stay down if one node were lost.
import type { CrowdedGroup, HostLoss, HostLossRisk } from '../../proto/index.ts'
import { table } from './table.ts'

const ROWS_MAX = 20

export function hostLossText(hostLoss: HostLoss | null): string {
  if (!hostLoss || hostLoss.nodes === 0) return ''
  return risksText(hostLoss) + hostLoss.crowdedGroups.map(crowdingText).join('')
}

function crowdingText({ name, node, members, membersOnNode, remedy }: CrowdedGroup): string {
  return `\nGroup ${name} has ${membersOnNode} of its ${members} members on ${node}; to spread them, run: ${remedy}\n`
}

function risksText({ risks, nodes, checkedNodes }: HostLoss): string {
  const scope =
    checkedNodes < nodes ? `Checked the ${checkedNodes} of ${nodes} nodes most at risk.\n` : ''
  if (risks.length === 0)
    return `\nIf one node is lost, the replicas that it runs can move to the others.\n${scope}`
  const rows = [
    ['SERVICE', 'LOST NODE', 'REPLICAS LEFT', 'REASON'],
    ...risks.slice(0, ROWS_MAX).map(rowOf),
  ]
  const more = risks.length - ROWS_MAX
  const rest = more > 0 ? `and ${more} more; see: skein status --format json\n` : ''
  return `\nIf one node is lost, these replicas stay down or lose their data:\n${table(rows)}${rest}${scope}`
}

function rowOf({ service, node, replicas, leftReplicas, reason }: HostLossRisk): string[] {
  return [service, node, `${leftReplicas}/${replicas}`, reason]
}

export function hostLossReport(hostLoss: HostLoss | null): object | null {
  if (!hostLoss) return null
  return {
    Nodes: hostLoss.nodes,
    CheckedNodes: hostLoss.checkedNodes,
    Risks: hostLoss.risks.map(risk => ({
      ServiceID: risk.serviceId,
      Service: risk.service,
      NodeID: risk.nodeId,
      Node: risk.node,
      Replicas: risk.replicas,
      LostReplicas: risk.lostReplicas,
      LeftReplicas: risk.leftReplicas,
      Code: risk.code,
      Reason: risk.reason,
    })),
    CrowdedGroups: hostLoss.crowdedGroups.map(group => ({
      Name: group.name,
      ServiceIDs: group.serviceIds,
      Node: group.node,
      Members: group.members,
      MembersOnNode: group.membersOnNode,
      Remedy: group.remedy,
    })),
  }
}
