// Checks that the host can encrypt its traffic to other nodes.
import { WIREGUARD_DEVICE } from '../../agent/network/wireguard/config.ts'
import {
  installToolsAdvice,
  missingToolsText,
  TUN_DEVICE,
} from '../../services/net/wireguard-tools.ts'
import type { HostFinding, RunProgram } from './finding.ts'

const part = 'wireguard'

/** Returns the tools that the tunnel needs on this host and that are not installed. Needs root. */
export async function missingWireguardTools(run: RunProgram): Promise<readonly string[]> {
  const succeeds = async (...argv: string[]): Promise<boolean> => (await run(argv)).code === 0
  const has = (name: string): Promise<boolean> => succeeds('sh', '-c', `command -v ${name}`)
  const tools = (await has('wg')) ? [] : ['wg']
  const userspace = [
    ...((await has('wireguard-go')) ? [] : ['wireguard-go']),
    ...((await succeeds('sh', '-c', `test -c ${TUN_DEVICE}`)) ? [] : [TUN_DEVICE]),
  ]
  if (userspace.length === 0) return tools
  // The device disappears with its namespace.
  const add = ['unshare', '-n', 'ip', 'link', 'add', WIREGUARD_DEVICE, 'type', 'wireguard']
  return (await succeeds(...add)) ? tools : [...tools, ...userspace]
}

/**
 * A host on its own needs no tunnel. Otherwise a missing tool is only a note, because the managers
 * know whether the cluster encrypts, and reject the join if it does.
 */
export async function checkWireguard(
  run: RunProgram,
  isJoining: boolean,
): Promise<readonly HostFinding[]> {
  const missing = await missingWireguardTools(run)
  if (missing.length === 0) return [{ part, verdict: 'ok', text: 'installed' }]
  const { output: peers } = await run(['nft', 'list', 'set', 'ip', 'skein', 'peers'])
  if (!isJoining && !peers.includes('elements'))
    return [{ part, verdict: 'ok', text: 'not installed, and not needed on a single node' }]
  const text = `${missingToolsText(missing)}, so traffic between nodes cannot be encrypted`
  return [{ part, verdict: 'note', text, next: installToolsAdvice(missing) }]
}
