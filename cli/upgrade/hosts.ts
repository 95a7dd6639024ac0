// Logs in to the hosts of an upgrade before any of them is changed.
import pLimit from 'p-limit'
import type { Node } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { nodeAddress } from '../../services/node/node.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import type { CommandContext } from '../context.ts'
import { isSameRelease, ownRelease } from '../release.ts'
import { dependencyObstacles, installObstacles, sourceFor } from '../remote/obstacles.ts'
import { type ProbedHost, probeHost } from '../remote/probe.ts'
import { type Shell, sshTo } from '../remote/shell.ts'
import type { InstallSource } from '../remote/sources.ts'

/** The number of concurrent logins. A jump host's sshd drops connections beyond ten by default. */
export const LOGINS_MAX = 8
const THIS_HOST: Shell = { name: 'this host', argv: ['sh', '-c'] }

export interface UpgradeOptions {
  /** The ssh command with its options. */
  readonly ssh: string
  readonly sshUser: string
  readonly sources: readonly InstallSource[]
  /** The ID of the node that serves this CLI. It is reached without SSH if it is this host. */
  readonly self: string
}

/** A node that has to be upgraded. */
export interface UpgradeTarget {
  readonly node: Node
  readonly shell: Shell
  /** What to install. Undefined if this release is installed and only a restart is missing. */
  readonly source: InstallSource | undefined
  /** Problems on the host that would stop its upgrade. */
  readonly faults: readonly string[]
}

/** Checks the host of each node. Omits hosts whose daemon already runs this release. */
export async function checkHosts(
  context: CommandContext,
  nodes: readonly Node[],
  options: UpgradeOptions,
): Promise<readonly UpgradeTarget[]> {
  const targets = await pLimit(LOGINS_MAX).map(nodes, node => checkHost(context, node, options))
  return targets.filter(target => target !== undefined)
}

/** Returns a shell on the node's host, and the host's facts or the reason that it is unusable. */
export async function logIn(
  context: CommandContext,
  node: Node,
  { ssh, sshUser, sources, self }: UpgradeOptions,
): Promise<{ readonly shell: Shell; readonly host: ProbedHost | string }> {
  const depends = sources.flatMap(source => source.depends)
  const probe = (shell: Shell): Promise<ProbedHost | string> =>
    probeHost(context, shell, depends).catch(messageOf)
  let shell = THIS_HOST
  let host = node.id === self ? await probe(shell) : ''
  // The CLI may be connected to a daemon on another machine.
  if (typeof host === 'string' || host.nodeId !== node.id) {
    shell = sshTo(ssh, `${sshUser}@${nodeAddress(node)}`)
    host = await probe(shell)
  }
  context.interrupt.throwIfAborted()
  if (typeof host !== 'string' && host.nodeId !== '' && host.nodeId !== node.id)
    host = `${shell.name} is another node (${host.nodeId})`
  return { shell, host }
}

async function checkHost(
  context: CommandContext,
  node: Node,
  options: UpgradeOptions,
): Promise<UpgradeTarget | undefined> {
  const { sources } = options
  const { shell, host } = await logIn(context, node, options)
  const target = (faults: readonly string[], source?: InstallSource): UpgradeTarget => ({
    node,
    shell,
    source,
    faults: faults.map(fault => `${nodeName(node)}: ${fault}`),
  })
  if (typeof host === 'string') return target([host])
  const own = ownRelease(context)
  if (isSameRelease(host.running, own)) return undefined
  if (isSameRelease(host.installed, own) && host.isUnitActive) return target([])
  const faults = installObstacles(host, sources)
  if (host.isContainer && !host.isUnitActive) return target(faults)
  if (host.hasSystemd && !host.isUnitActive)
    faults.push('skein.service is not active, so the upgrade cannot restart the daemon')
  return target([...faults, ...dependencyObstacles(host)], sourceFor(host, sources))
}
