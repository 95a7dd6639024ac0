// Reads the host's devices without listing the details of VXLAN devices, for which Ubuntu 24.04's
// `ip` crashes or prints invalid JSON on Linux 6.14 and later. The agent instead records the
// settings of each VXLAN device in its alias, which the plain listing includes.
// @see https://github.com/actions/runner-images/issues/13669
import { hasCode } from '../../../runtime/errors.ts'
import type { Commands } from '../../tools/commands.ts'
import { isSkeinDevice } from '../plan/plan.ts'
import { type BridgePort, type LinkState, parseLinks, parsePorts } from './kernel.ts'
import { show, showInNewProcess } from './show.ts'

/** @throws StatusError when a tool is missing, hangs or fails */
export async function readLinks(commands: Commands): Promise<ReadonlyMap<string, LinkState>> {
  const [[all = ''], [bridges = '']] = await Promise.all([
    show(commands, 'ip', ['link show']),
    show(commands, 'ip', ['link show type bridge']),
  ])
  const links = new Map([...parseLinks(all), ...parseLinks(bridges)])
  const hasOverlays = [...links.keys()].some(isSkeinDevice)
  const ports = hasOverlays ? await readPorts(commands) : []
  const flags = new Map(ports.map(({ name, port }) => [name, port]))
  for (const [name, link] of links) {
    const isUnknown = link.kind === '' && isSkeinDevice(name)
    const inspected = isUnknown ? await inspect(commands, name) : undefined
    links.set(name, inspected ?? { ...link, port: flags.get(name) })
  }
  return links
}

/** @throws the same errors as readLinks() */
export async function readPorts(commands: Commands): Promise<readonly BridgePort[]> {
  const [ports = ''] = await show(commands, 'bridge', ['link show'])
  return parsePorts(ports)
}

/**
 * Reads the details of a device that has no alias, such as one from release 0.3, so that it can be
 * kept. If `ip` cannot print them, the result is undefined and the device will be recreated.
 */
async function inspect(commands: Commands, name: string): Promise<LinkState | undefined> {
  try {
    return parseLinks(await showInNewProcess(commands, 'ip', `link show dev ${name}`)).get(name)
  } catch (error) {
    if (hasCode(error, 'Internal')) return undefined
    throw error
  }
}
