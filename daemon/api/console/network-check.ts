import { type NetworkFinding, doctorFindings } from '../../../services/net/doctor.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { Control } from '../docker/backend.ts'

/** Runs a network check on every node. This takes several seconds. */
export async function checkNetworks(
  control: Control,
): Promise<{ readonly nodes: number; readonly findings: readonly NetworkFinding[] }> {
  const [{ nodes: reports }, { nodes }] = await Promise.all([
    control.checkNetworks({}),
    control.listNodes({}),
  ])
  const names = new Map(nodes.map(node => [node.id, nodeName(node)]))
  const findings = doctorFindings(reports, { of: id => names.get(id) ?? id })
  return { nodes: reports.length, findings }
}
