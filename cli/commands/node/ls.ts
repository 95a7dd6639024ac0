import { Command } from 'commander'
import { type Cluster, type Node, Reachability } from '../../../proto/index.ts'
import { rootDigest } from '../../../proto/join-token.ts'
import type { DockerFilters } from '../../../services/docker/filters.ts'
import { namesText } from '../../../services/format/counted.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import {
  type BrokenPath,
  brokenPaths,
  pathsFrom,
  sortedNodeNames,
} from '../../../services/net/broken-paths.ts'
import { isReady } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import {
  availabilityName,
  capitalize,
  nodeStateName,
  roleName,
} from '../../../services/kinds/enum-names.ts'
import type { CommandContext } from '../../context.ts'
import { requireValidValues, matchExact, matchPrefix, parseFilters } from '../../filters.ts'
import { type ListField, renderList } from '../../output/list.ts'
import { addListOptions, type ListFlags } from '../list-options.ts'
import { overlapWarnings } from '../../../services/net/overlaps.ts'

const FILTERS = ['id', 'label', 'node.label', 'membership', 'name', 'role'] as const

/** `node ls` prints the same table as Docker. */
export function command(context: CommandContext): Command {
  return addListOptions(new Command('ls'), FILTERS)
    .description('List the nodes in the cluster')
    .action(async (flags: ListFlags) => {
      const filters = parseFilters(flags.filter, FILTERS)
      requireValidValues(filters, 'role', ['manager', 'worker'])
      requireValidValues(filters, 'membership', ['accepted', 'pending'])
      const api = await context.connect()
      const [{ nodes, self }, { cluster }, { networks }] = await Promise.all([
        api.control.listNodes({}),
        api.control.getCluster({}),
        api.control.listNetworks({}),
      ])
      const shown = nodes
        .filter(node => isWanted(node, filters))
        .toSorted((a, b) => naturalCompare(nodeName(a), nodeName(b)))
      const fields = nodeFields(self, newestRoot(cluster), brokenPaths(nodes))
      context.stdout.write(renderList(shown, fields, flags))
      for (const warning of overlapWarnings(networks, shown)) context.stderr.write(`${warning}\n`)
    })
}

/**
 * Returns the fields that `node ls` can display.
 * @param root digest of the root CA that currently issues certificates, or undefined if it is
 * unknown
 */
export function nodeFields(
  self: string,
  root?: string,
  paths: readonly BrokenPath[] = [],
): readonly ListField<Node>[] {
  const unreachable = (node: Node): string =>
    namesText(sortedNodeNames(pathsFrom(paths, node).map(({ to }) => to)))
  return [
    {
      name: 'ID',
      value: node => node.id,
      inTable: node => (node.id === self ? `${node.id} *` : `${node.id}  `),
    },
    { name: 'Self', header: '', value: node => node.id === self, hidden: true },
    { name: 'Hostname', value: nodeName },
    {
      name: 'Status',
      value: statusText,
      inTable: node =>
        statusText(node) +
        remarksText(node) +
        (unreachable(node) && ` (cannot reach ${unreachable(node)})`),
    },
    {
      name: 'Availability',
      value: node => capitalize(availabilityName(node.spec?.availability ?? 0)),
    },
    { name: 'ManagerStatus', value: managerText },
    { name: 'EngineVersion', value: node => node.description?.engine?.version ?? '' },
    { name: 'TLSStatus', header: 'TLS STATUS', value: node => tlsStatus(node, root), hidden: true },
    { name: 'CannotReach', value: unreachable, hidden: true },
  ]
}

const statusText = ({ status }: Node): string => capitalize(nodeStateName(status?.state ?? 0))

function newestRoot(cluster: Cluster | null): string | undefined {
  const pem = cluster?.rootCa?.nextCertificatePem || cluster?.rootCa?.certificatePem
  return pem ? rootDigest(pem) : undefined
}

/**
 * Returns the TLS STATUS column, which shows whether the node's certificate was issued by the
 * newest root CA.
 */
function tlsStatus(node: Node, root: string | undefined): string {
  const issuer = node.description?.certificateIssuer ?? ''
  if (issuer === '' || root === undefined) return 'Unknown'
  return issuer === root ? 'Ready' : 'Needs Rotation'
}

function managerText(node: Node): string {
  const { manager } = node
  if (manager === null) return ''
  if (manager.leader) return 'Leader'
  return manager.reachability === Reachability.UNREACHABLE ? 'Unreachable' : 'Reachable'
}

function isWanted(node: Node, filters: DockerFilters): boolean {
  return (
    matchPrefix(filters, 'id', node.id) &&
    matchPrefix(filters, 'name', nodeName(node)) &&
    matchExact(filters, 'role', roleName(node.role)) &&
    matchExact(filters, 'membership', 'accepted') &&
    filters.labels('label', node.description?.engine?.labels) &&
    filters.labels('node.label', node.spec?.annotations?.labels)
  )
}

function remarksText(node: Node): string {
  const { description, status } = node
  const remarks = [
    isReady(node) && description?.diskPressure && 'disk pressure',
    isReady(node) && status?.relayedBy && 'relayed',
    isReady(node) && status?.unstable && 'unstable',
    status?.cloneAddress && 'cloned',
  ].filter(Boolean)
  return remarks.length === 0 ? '' : ` (${remarks.join(', ')})`
}
