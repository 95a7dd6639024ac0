// The report of `proxy status`. Its JSON shape is documented in docs/reference/json-output.md.
import type { Cluster, Node, ProxySettings } from '../../proto/index.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { matchesAll } from '../../services/constraint/match.ts'
import { parseConstraint } from '../../services/constraint/parse.ts'
import { isLostNode } from '../../services/node/node.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { formatDuration } from '../../services/resource/parse.ts'
import { accessLogMode, IDLE_TIMEOUT_MS, proxyPorts } from '../../services/routes/settings.ts'
import { pretty } from '../output/pretty.ts'
import { table } from '../output/table.ts'

interface NodeProxyReport {
  readonly Node: string
  /** `idle` means that the node is selected, but runs no proxy because there is nothing to serve. */
  readonly State: 'serving' | 'failed' | 'idle' | 'excluded' | 'down'
  readonly Version: string
  readonly HoldsFloatingAddress: boolean
  readonly Problem: string
  readonly Next: string
}

export interface ProxyReport {
  readonly HTTPPort: number
  readonly HTTPSPort: number
  readonly Constraints: readonly string[]
  readonly TrustedProxies: readonly string[]
  readonly ProxyProtocol: readonly string[]
  readonly IdleTimeout: string
  readonly AccessLog: string
  readonly ReadLabels: boolean
  readonly FloatingAddress: string
  readonly ConsoleHost: string
  readonly ACME: {
    readonly Directory: string
    readonly Email: string
    readonly Profile: string
    readonly EABKeyID: string
    readonly DNSHook: string
    readonly DNSDomains: readonly string[]
    readonly SkipDNSCheck: boolean
  } | null
  readonly Nodes: readonly NodeProxyReport[]
}

export function proxyReport(
  cluster: Cluster | undefined,
  { acme, ...settings }: ProxySettings,
  nodes: readonly Node[],
): ProxyReport {
  const { httpPort, httpsPort } = proxyPorts(cluster)
  const constraints = settings.constraints.map(text => parseConstraint(text))
  return {
    HTTPPort: httpPort,
    HTTPSPort: httpsPort,
    Constraints: settings.constraints,
    TrustedProxies: settings.trustedProxies,
    ProxyProtocol: settings.proxyProtocolSources,
    IdleTimeout: formatDuration(settings.idleTimeoutMs || IDLE_TIMEOUT_MS),
    AccessLog: accessLogMode(settings),
    ReadLabels: settings.readLabels,
    FloatingAddress: settings.floatingAddress,
    ConsoleHost: settings.consoleHost,
    ACME: acme && {
      Directory: acme.directoryUrl,
      Email: acme.email,
      Profile: acme.profile,
      EABKeyID: acme.eabKeyId,
      DNSHook: acme.dnsHook,
      DNSDomains: acme.dnsDomains,
      SkipDNSCheck: acme.skipDnsCheck,
    },
    Nodes: nodes
      .map(node => nodeReport(node, matchesAll(constraints, node), cluster?.floating?.nodeId))
      .toSorted((a, b) => a.Node.localeCompare(b.Node)),
  }
}

function nodeReport(node: Node, isSelected: boolean, holderId = ''): NodeProxyReport {
  const isDown = isLostNode(node)
  const proxy = isSelected && !isDown ? node.description?.proxy : undefined
  const absence = isSelected ? (isDown ? 'down' : 'idle') : 'excluded'
  return {
    Node: nodeName(node),
    State: proxy ? (proxy.running ? 'serving' : 'failed') : absence,
    Version: proxy?.version ?? '',
    HoldsFloatingAddress: node.id === holderId,
    Problem: [proxy?.problem, proxy?.floatingProblem].filter(Boolean).join('; '),
    Next: proxy?.next ?? '',
  }
}

export function proxyText(report: ProxyReport): string {
  const rows = report.Nodes.map(({ Node, State, Version, Problem }) =>
    [Node, State, Version, Problem].map(cell => sanitizeLine(cell)),
  )
  const fixes = report.Nodes.filter(({ Next }) => Next !== '').map(
    ({ Node, Next }) => `${sanitizeLine(`On ${Node}: ${Next}`)}\n`,
  )
  const nodes = table([['NODE', 'STATE', 'HAPROXY', 'PROBLEM'], ...rows])
  return [settingsText(report), nodes, fixes.join('')].filter(Boolean).join('\n')
}

function settingsText({ ACME: acme, FloatingAddress: address, ...report }: ProxyReport): string {
  const holder = report.Nodes.find(node => node.HoldsFloatingAddress)?.Node ?? 'no node'
  return pretty([
    ['Ports', `${report.HTTPPort} (HTTP), ${report.HTTPSPort} (HTTPS)`],
    ['Constraints', report.Constraints.join(', ')],
    ['Trusted proxies', report.TrustedProxies.join(', ')],
    ['PROXY protocol', report.ProxyProtocol.join(', ')],
    ['Idle timeout', report.IdleTimeout],
    ['Access log', report.AccessLog],
    ['Read labels', report.ReadLabels ? 'yes' : 'no'],
    ['Floating address', address && `${address} (held by ${holder})`],
    ['Console host', report.ConsoleHost],
    ['ACME', acme?.Directory ?? 'disabled'],
    ['ACME email', acme?.Email],
    ['ACME profile', acme?.Profile],
    ['EAB key ID', acme?.EABKeyID],
    ['DNS hook', acme?.DNSHook],
    ['DNS-01 domains', acme?.DNSDomains.join(', ')],
    ['DNS check', acme?.SkipDNSCheck ? 'skipped' : ''],
  ])
}
