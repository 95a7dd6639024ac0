import { Command } from 'commander'
import type { LocalInfoResponse } from '../../../proto/index.ts'
import type { CommandContext } from '../../context.ts'
import { roleName } from '../../../services/kinds/enum-names.ts'
import { renderObject } from '../../output/object.ts'
import { formatOption } from '../../output/report.ts'

/**
 * `swarm info` shows this node's state. It succeeds whenever the daemon responds, even if the node
 * is not part of a cluster.
 */
export function command(context: CommandContext): Command {
  return new Command('info')
    .description("Show this node's cluster membership and status")
    .addOption(formatOption())
    .action(async (flags: { readonly format?: string }) => {
      const api = await context.connect()
      const info = await api.local.info({})
      if (flags.format !== undefined) {
        context.stdout.write(renderObject(infoObject(info), flags.format))
        return
      }
      const lines = localLines(info)
      context.stdout.write(lines.map(([key, value]) => `${key}: ${value}\n`).join(''))
    })
}

/** Formats the local node's state as label-value pairs. */
export function localLines(info: LocalInfoResponse): readonly (readonly [string, string])[] {
  const lines: (readonly [string, string])[] = [['State', info.state]]
  if (info.error !== '') lines.push(['Error', info.error])
  if (info.nodeId === '') return lines
  return [
    ...lines,
    ['NodeID', info.nodeId],
    ['Role', roleName(info.role)],
    ['ClusterID', info.clusterId],
    ['Address', info.address],
    ['Managers', info.managers.join(', ')],
    ['Connected', info.connected ? 'yes' : 'no'],
    ['Tasks', String(info.tasks)],
  ]
}

export function infoObject(info: LocalInfoResponse): Readonly<Record<string, unknown>> {
  return {
    Version: info.version,
    State: info.state,
    Error: info.error,
    NodeID: info.nodeId,
    ClusterID: info.clusterId,
    Role: info.nodeId === '' ? '' : roleName(info.role),
    Address: info.address,
    Managers: info.managers,
    Connected: info.connected,
    Tasks: info.tasks,
    Hostname: info.description?.hostname ?? '',
    EngineVersion: info.description?.engine?.version ?? '',
    NCPU: (info.description?.resources?.nanoCpus ?? 0) / 1e9,
    MemTotal: info.description?.resources?.memoryBytes ?? 0,
  }
}
