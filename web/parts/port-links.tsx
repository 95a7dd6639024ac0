// Published ports and routes, as links wherever a browser can open them.
import { ExternalLink } from 'lucide-preact'
import type { Node, WebRoute } from '../../proto/index.ts'
import { isConnected, nodeAddress } from '../../services/node/node.ts'
import { routeId } from '../../services/routes/identity.ts'
import { routeUrl } from '../../services/routes/url.ts'
import { cluster, nodes, tables } from '../live/store.ts'
import { type DisplayedPort, type PortHosts, portLabel, portUrl } from '../model/ports.ts'
import { Name } from './name.tsx'
import './port-links.css'

/** Lists a workload's routes, followed by its published ports. Renders nothing if it has neither. */
export function PortLinks({
  ports = [],
  routes = [],
  nodeIds = [],
  max = Infinity,
}: {
  readonly ports?: readonly DisplayedPort[] | undefined
  readonly routes?: readonly WebRoute[] | undefined
  /** The nodes that run the workload. Only these nodes serve host-mode and local-mode ports. */
  readonly nodeIds?: readonly string[]
  /** The number of entries to show. The rest are counted. */
  readonly max?: number
}) {
  if (ports.length + routes.length === 0) return null
  const hosts = hostsOf(nodeIds)
  // Keyed by label, because Docker Engine reports a port once for IPv4 and once for IPv6.
  const links = new Map([
    ...routes.map(route => [routeId(route), routeUrl(cluster.value, route)] as const),
    ...ports
      .map(port => [portLabel(port), portUrl(port, hosts)] as const)
      .toSorted(([, a], [, b]) => Number(a === '') - Number(b === '')),
  ])
  return (
    <ul class="port-links">
      {[...links].slice(0, max).map(([text, url]) => (
        <li key={text}>
          <SiteLink url={url} text={text} />
        </li>
      ))}
      {links.size > max && <li class="soft">{links.size - max} more</li>}
    </ul>
  )
}

/** A link that opens in a new tab. Shows only the text if the URL is empty or has a wildcard host. */
export function SiteLink({ url, text }: { readonly url: string; readonly text: string }) {
  if (!/^https?:\/\/[^*]/.test(url)) return <Name>{text}</Name>
  return (
    <a class="site-link" href={url} target="_blank" rel="noreferrer">
      <Name>{text}</Name>
      <ExternalLink />
    </a>
  )
}

function hostsOf(nodeIds: readonly string[]): PortHosts {
  const addresses = (list: readonly Node[]): readonly string[] =>
    list
      .filter(isConnected)
      .map(nodeAddress)
      .filter(address => address !== '')
  return {
    console: location.hostname,
    nodes: addresses(nodes.value),
    running: addresses(nodeIds.flatMap(id => tables.node.value.get(id) ?? [])),
  }
}
