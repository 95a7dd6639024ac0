// Describes an exported project: where its data is, what is missing, and what Compose will not do.
import type { Node } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import type { DataItem } from '../../../services/compose/standalone/data.ts'
import {
  HIDDEN_VARIABLE,
  type StandaloneProject,
} from '../../../services/compose/standalone/project.ts'
import { referenceTo } from '../../../services/node/node.ts'
import { table } from '../../output/table.ts'
import type { MissingContent } from './write.ts'

export function exportReport(
  project: StandaloneProject,
  nodes: readonly Node[],
  missing: MissingContent,
): string {
  const { stack, nodeId, data, losses, hasHiddenValues } = project
  const host = (id: string): string => referenceTo(id, nodes)
  const where = ({ kind, nodeIds }: DataItem): string =>
    nodeIds.map(host).join(', ') || (kind === 'remote volume' ? 'any' : 'no data yet')
  const rows = data.map(item => [item.name, item.kind, where(item), item.uses.join(', ')])
  const elsewhere = data.filter(({ nodeIds }) => nodeIds.length > 0 && !nodeIds.includes(nodeId))
  const steps = [...new Set(elsewhere.map(item => gatherStep(item, nodeId, host)))]
  const supply = [...missing].map(([path, what]) => `${path}: ${what}`)
  if (hasHiddenValues)
    supply.push(`compose.yaml: each ${HIDDEN_VARIABLE}, which requires the "secrets" permission`)
  const sections = [
    rows.length > 0 && table([['DATA', 'KIND', 'NODE', 'MOUNTED AT'], ...rows]).trimEnd(),
    rows.length > 0 && steps.length === 0 && nodeId !== '' && `All data is on ${host(nodeId)}.`,
    listed(`To gather the data on ${host(nodeId)}, do this and then export ${stack} again:`, steps),
    listed('Failed updates:', project.failedUpdates),
    listed('You must supply:', supply),
    listed('What changes with Compose:', losses),
  ]
  return `${sections.filter(Boolean).join('\n\n')}\n`
}

function gatherStep(item: DataItem, nodeId: string, host: (id: string) => string): string {
  const { name, kind, movable, service, nodeIds } = item
  const [from, to] = [host(nodeIds[0] ?? ''), host(nodeId)]
  const source = nodeIds.length > 1 ? ` --from ${shellQuote(from)}` : ''
  if (movable) return `skein volume move ${shellQuote(movable)}${source} --to ${shellQuote(to)}`
  // Anonymous volumes follow their replica.
  if (kind === 'anonymous volume')
    return `skein service update --constraint-add node.id==${nodeId} ${shellQuote(service)}`
  return `once the stack has stopped, copy the ${kind} ${name} from ${from} to ${to} (rsync -aHAX)`
}

function listed(title: string, lines: readonly string[]): string | false {
  return lines.length > 0 && [title, ...lines].join('\n  ')
}
