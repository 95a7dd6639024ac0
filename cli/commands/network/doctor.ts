import { Command } from 'commander'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { collect } from '../../filters.ts'
import {
  doctorFindings,
  doctorRows,
  type DoctorRow,
  type NetworkFinding,
} from '../../../services/net/doctor.ts'
import { NodeNameLookup } from '../../model/lookup.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { renderObjects } from '../../output/object.ts'
import { overlapWarnings } from '../../../services/net/overlaps.ts'
import { listFormatOption } from '../../output/report.ts'

interface DoctorFlags {
  readonly format?: string
  readonly node?: readonly string[]
}

const FIELDS: readonly ListField<DoctorRow>[] = [
  { name: 'Node', value: row => row.node },
  { name: 'Peer', value: row => row.peer },
  { name: 'Network', value: row => row.network },
  { name: 'Reach', value: row => row.reach },
  { name: 'Latency', value: row => row.latency },
  { name: 'MTU', value: row => row.mtu },
  { name: 'Encryption', value: row => row.encryption },
  { name: 'Drift', value: row => row.drift },
  { name: 'Names', value: row => row.names },
]

/**
 * `network doctor` prints one line for each pair of nodes on each network. It exits with code 1 if
 * it finds a problem.
 */
export function command(context: CommandContext): Command {
  return new Command('doctor')
    .description(
      'Diagnose network problems: each node checks its kernel configuration against the endpoint table and sends test packets to its peers',
    )
    .argument('[network...]', 'network names or IDs (default: all networks)')
    .option('--node <node>', 'only check connectivity between these nodes (repeatable)', collect)
    .addOption(listFormatOption())
    .action(async (networks: readonly string[], flags: DoctorFlags) => {
      const api = await context.connect()
      const [{ nodes }, all, checked] = await Promise.all([
        api.control.listNodes({}),
        api.control.listNetworks({}),
        api.control.checkNetworks({ networks: [...networks], nodes: [...(flags.node ?? [])] }),
      ])
      const names = new NodeNameLookup(nodes)
      const rows = doctorRows(checked.nodes, names)
      const findings = doctorFindings(checked.nodes, names)
      context.stdout.write(
        flags.format === 'json'
          ? renderObjects(
              rows.map(row => rowReport(row, findings)),
              'json',
            )
          : renderList(rows, FIELDS, flags),
      )
      for (const warning of overlapWarnings(all.networks, nodes))
        context.stderr.write(`${warning}\n`)
      if (findings.length === 0) return
      throw new Failure(`problems found: ${findings.length}`, {
        why: findings.map(({ what }) => what),
        next: [...new Set(findings.map(({ next }) => next))],
      })
    })
}

/** Adds the measurements and findings to the cells of a row. See docs/reference/json-output.md. */
function rowReport(row: DoctorRow, findings: readonly NetworkFinding[]): object {
  const { probe } = row
  const own = findings.filter(
    ({ rows: { node, peer = row.peer, network = row.network } }) =>
      node === row.node && peer === row.peer && network === row.network,
  )
  return {
    ...Object.fromEntries(FIELDS.map(({ name, value }) => [name, value(row)])),
    Probe: probe
      ? {
          Sent: probe.sent,
          Received: probe.received,
          LatencyMicroseconds: probe.latencyUs,
          PathMTU: probe.mtu,
          ExpectedMTU: probe.wantedMtu,
        }
      : null,
    Problems: own.map(({ what, next }) => ({ Problem: what, Fix: next })),
  }
}
