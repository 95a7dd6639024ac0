// The engine maps a container's host name to all of its addresses, in random order. The address on
// the ingress network is only an alias (network/containers/aliases.ts), so it is left out.
import type { Task } from '../../../proto/index.ts'
import { extraHostParts } from '../../../services/container/hosts.ts'
import { plainFile } from '../files.ts'
import type { TaskFile } from '../task-file.ts'
import { containerSpec } from './convert.ts'

export const HOSTS = '/etc/hosts'
const STANDARD = [
  '127.0.0.1\tlocalhost',
  '::1\tlocalhost ip6-localhost ip6-loopback',
  'fe00::\tip6-localnet',
  'ff00::\tip6-mcastprefix',
  'ff02::1\tip6-allnodes',
  'ff02::2\tip6-allrouters',
]

/**
 * Returns a replacement for the engine's file that omits the ingress address. Returns undefined if
 * the task needs none, mounts its own, or needs addresses that only the engine knows.
 * @param containerId provides the default host name; empty until the container has been created
 */
export function hostsFile(
  task: Task,
  payloads: readonly TaskFile[],
  containerId = '',
): TaskFile | undefined {
  const spec = containerSpec(task)
  const own = task.networks.filter(it => task.spec?.networks.some(n => n.target === it.networkId))
  const extra = spec.hosts.map(extraHostParts)
  if (own.length === 0 || own.length === task.networks.length) return undefined
  if ([...spec.mounts, ...payloads].some(({ target }) => /^\/etc(\/hosts)?\/?$/.test(target)))
    return undefined
  if (task.localNetworks.length > 0 || extra.some(([, ip]) => ip === 'host-gateway'))
    return undefined
  const full = [spec.hostname || containerId.slice(0, 12), spec.domainname]
    .filter(Boolean)
    .join('.')
  const names = [...new Set([full, full.split('.')[0]])].join(' ')
  const hasIpv6 = spec.sysctls['net.ipv6.conf.all.disable_ipv6'] !== '1'
  const addresses = own.flatMap(it => [it.address, hasIpv6 ? it.ipv6Address : '']).filter(Boolean)
  const lines = [
    ...(hasIpv6 ? STANDARD : STANDARD.slice(0, 1)),
    ...extra.map(([host, address]) => `${address}\t${host}`),
    ...addresses.map(address => `${address}\t${names}`),
  ]
  const file = plainFile(HOSTS, `${lines.join('\n')}\n`)
  // A writable plain file is stored on disk, where it cannot fill the tmpfs that holds secrets.
  return { ...file, isPlainConfig: true, isWritable: !spec.readOnly }
}
