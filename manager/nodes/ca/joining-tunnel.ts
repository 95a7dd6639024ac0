// Checks that a joining host and the cluster can exchange encrypted traffic, before the host
// becomes a node.
import type { JoiningNetwork, JoiningTunnel } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { canonicalIp } from '../../../services/net/ip.ts'
import { WIREGUARD_PORT } from '../../../services/net/reserved-ports.ts'
import {
  installToolsAdvice,
  missingToolsText,
  WIREGUARD_TOOLS,
} from '../../../services/net/wireguard-tools.ts'
import type { Store } from '../../state/store/types.ts'

/** The checks that the leader runs on its own host. */
export interface TunnelChecks {
  missingTools(): Promise<readonly string[]>
  /** Whether the host at `address` echoes the nonce on the WireGuard port. */
  probe(address: string, nonce: string): Promise<boolean>
}

const PORT = `${WIREGUARD_PORT}/udp`
const MAX_NONCE_LENGTH = 64

/**
 * @returns warnings, if only some networks are encrypted or the host asked for warnings
 * @throws StatusError FailedPrecondition if the cluster encrypts and the tunnel cannot work
 */
export async function checkJoiningTunnel(
  store: Store,
  checks: TunnelChecks | undefined,
  host: JoiningNetwork | null,
): Promise<readonly string[]> {
  if (!checks || !host?.tunnel) return []
  const { isDefault, encrypted, nodes } = store.view(tx => ({
    isDefault: tx.cluster().spec?.encryptNetworks === true,
    encrypted: tx.list('network').filter(network => network.encrypted),
    nodes: tx.list('node'),
  }))
  if (!isDefault && encrypted.length === 0) return []
  const faults = toolProblems('this host', host.tunnel.missingTools)
  // Every other node was checked when it joined, but the first one needed no tools until now.
  const [first] = nodes
  if (first && nodes.length === 1)
    faults.push(...toolProblems(`node ${nodeName(first)}`, await checks.missingTools()))
  faults.push(...(await portProblems(checks, host.tunnel)))
  if (faults.length === 0) return []
  const isRequired = isDefault || encrypted.some(({ spec }) => spec?.ingress)
  const text = `the cluster encrypts ${isRequired ? 'traffic between nodes' : 'some networks'}, but ${faults.join('. Also, ')}`
  if (!isRequired || host.warnOnly) return [text]
  throw new StatusError('FailedPrecondition', `${text}. To continue anyway, use --skip-checks`)
}

function toolProblems(where: string, reported: readonly string[]): string[] {
  const missing = WIREGUARD_TOOLS.filter(name => reported.includes(name))
  if (missing.length === 0) return []
  return [`on ${where}, ${missingToolsText(missing)}; run there: ${installToolsAdvice(missing)}`]
}

async function portProblems(
  checks: TunnelChecks,
  { address, nonce, isPortInUse }: JoiningTunnel,
): Promise<readonly string[]> {
  if (isPortInUse)
    return [`another process on this host uses ${PORT}; find it with "ss -lnup" and stop it`]
  if (nonce === '' || nonce.length > MAX_NONCE_LENGTH || address === '') return []
  if (await checks.probe(canonicalIp(address), nonce)) return []
  return [
    `${PORT} is closed between the leader and this host (${address}); allow it in both directions, in the provider's firewall and on each host, for example with "ufw allow Skein" or "firewall-cmd --permanent --add-service=skein && firewall-cmd --reload"`,
  ]
}
