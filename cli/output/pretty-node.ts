import type { Node } from '../../proto/index.ts'
import {
  type BrokenPath,
  brokenPathRemedy,
  brokenPathText,
} from '../../services/net/broken-paths.ts'
import { nodeAddress } from '../../services/node/node.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { formatNanoCpus } from '../../services/resource/parse.ts'
import {
  availabilityName,
  capitalize,
  nodeStateName,
  reachabilityName,
  roleName,
} from '../../services/kinds/enum-names.ts'
import { timestamp } from '../../services/docker/json.ts'
import { bytesText, mapEntries, pretty } from './pretty.ts'

/** Formats the output of `node inspect --pretty`. */
export function prettyNode(node: Node, paths: readonly BrokenPath[]): string {
  const own = paths.filter(({ from, to }) => [to, ...from].some(({ id }) => id === node.id))
  const { spec, description, status, manager } = node
  return pretty([
    ['ID', node.id],
    ['Hostname', nodeName(node)],
    ['Labels', mapEntries(spec?.annotations?.labels)],
    ['Role', roleName(node.role)],
    ['Joined at', timestamp(node.meta?.createdAtMs ?? 0)],
    [
      'Status',
      [
        ['State', capitalize(nodeStateName(status?.state ?? 0))],
        ['Message', status?.message],
        ['Disk Pressure', description?.diskPressure],
        ...own.map(
          path => ['Broken Path', `${brokenPathText(path)}; ${brokenPathRemedy(path)}`] as const,
        ),
        ['Availability', capitalize(availabilityName(spec?.availability ?? 0))],
        ['Address', nodeAddress(node)],
      ],
    ],
    [
      'Manager Status',
      manager === null
        ? []
        : [
            ['Address', manager.address],
            ['Raft Status', capitalize(reachabilityName(manager.reachability))],
            ['Leader', manager.leader ? 'Yes' : 'No'],
          ],
    ],
    [
      'Platform',
      [
        ['Operating System', description?.platform?.os],
        ['Architecture', description?.platform?.architecture],
      ],
    ],
    [
      'Resources',
      [
        ['CPUs', formatNanoCpus(description?.resources?.nanoCpus ?? 0)],
        ['Memory', bytesText(description?.resources?.memoryBytes ?? 0)],
      ],
    ],
    ['Engine Version', description?.engine?.version],
    ['Engine Labels', mapEntries(description?.engine?.labels)],
    ['Skein Version', description?.skeinVersion],
    ['Skein Build', description?.skeinBuild],
    [
      'Certificate',
      node.certificateExpiresAtMs === 0
        ? undefined
        : `valid until ${timestamp(node.certificateExpiresAtMs)}`,
    ],
  ])
}
