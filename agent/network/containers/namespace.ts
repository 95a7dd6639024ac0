// Looks into the network namespace of a running container.
import type { Commands } from '../../tools/commands.ts'
import { runOrThrow, TIMEOUT_MS } from '../nft/own-table.ts'

export interface ContainerInterface {
  /** The name inside the container. */
  readonly name: string
  /** The name of the bridge port at the other end. */
  readonly port: string
  readonly hasIpv6: boolean
  readonly mtu: number
}

interface ListedLink {
  readonly ifname: string
  readonly ifindex: number
  readonly mtu: number
  readonly link_index?: number
  readonly addr_info?: readonly { readonly family: string; readonly local: string }[]
}

export function inNamespace(pid: number, ...argv: readonly string[]): string[] {
  return ['nsenter', '-t', String(pid), '-n', ...argv]
}

/** Whether a command's error output says that the container's process no longer exists. */
export function hasExited(stderr: string): boolean {
  return /nsenter: .*No such (file|process)/.test(stderr)
}

/** Finds the interface that has an address. Returns undefined if the container has exited. */
export async function interfaceWith(
  commands: Commands,
  pid: number,
  address: string,
): Promise<ContainerInterface | undefined> {
  const [inside, outside] = await Promise.all([
    commands.run(inNamespace(pid, 'ip', '-j', 'addr', 'show'), undefined, TIMEOUT_MS),
    runOrThrow(commands, ['ip', '-j', 'link', 'show', 'type', 'veth']),
  ])
  if (hasExited(inside.stderr)) return undefined
  if (inside.code !== 0) throw new Error(inside.stderr.trim().slice(0, 200))
  const link = parse(inside.stdout).find(it => it.addr_info?.some(({ local }) => local === address))
  const port = link && parse(outside).find(({ ifindex }) => ifindex === link.link_index)
  if (link === undefined || port === undefined) return undefined
  const hasIpv6 = link.addr_info?.some(({ family }) => family === 'inet6') ?? false
  return { name: link.ifname, port: port.ifname, hasIpv6, mtu: link.mtu }
}

function parse(json: string): readonly ListedLink[] {
  return JSON.parse(json || '[]')
}
