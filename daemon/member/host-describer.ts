// The part of a node's description that comes from its host, configuration and certificate.
import { isIPv4 } from 'node:net'
import type { AgentDeps } from '../../agent/agent.ts'
import { type Identity, issuingRoot } from '../../agent/identity/identity.ts'
import { EngineNat } from '../../agent/network/host-firewall/engine-nat.ts'
import { HostFactsReader } from '../../agent/network/kernel/facts.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { joinAddress, splitAddress } from '../../runtime/address.ts'
import { messageOf } from '../../runtime/errors.ts'
import { systemHostPaths } from '../../runtime/host-paths.ts'
import type { NodeListeners } from '../../services/net/reserved-ports.ts'
import type { Interfaces } from '../host/choose-addresses.ts'
import { listenersOf, readSshPorts } from '../host/ports.ts'
import { sourceAddress, type StoredAddresses } from '../host/stored-addresses.ts'
import { BUILD, VERSION } from '../version.ts'
import type { NodeDeps } from './options.ts'
import type { NodeDescription } from '../../proto/index.ts'
import { rootDigest } from '../../proto/join-token.ts'

export interface HostDescriberOptions extends NodeDeps {
  /** Returns the addresses at which other nodes reach this host. */
  readonly place: () => Pick<StoredAddresses, 'address' | 'dataPathAddress' | 'localAddress'>
  readonly interfaces: () => Interfaces
  /** Whether the node is currently a manager. */
  readonly isManager: () => boolean
  /** The node's current identity. */
  readonly currentIdentity: () => Identity
}

type TrustFacts = Pick<NodeDescription, 'certificateIssuer' | 'trustedRoots'>

export class HostDescriber {
  readonly #options: HostDescriberOptions
  readonly #facts: HostFactsReader
  readonly #nat: EngineNat
  /** Cached, because computing it requires parsing certificates. */
  #trusted: { readonly identity: Identity; readonly facts: TrustFacts } | undefined

  constructor(options: HostDescriberOptions) {
    const { commands, clock, interfaces } = options
    this.#options = options
    this.#facts = new HostFactsReader(commands, clock, () => JSON.stringify(interfaces()))
    this.#nat = new EngineNat(commands)
  }

  /** Uses the certificate's role, which is known before the manager has started. */
  listeners(): NodeListeners {
    const { config, currentIdentity } = this.#options
    return listenersOf(config, currentIdentity().role === 'manager')
  }

  #trust(identity: Identity): TrustFacts {
    if (this.#trusted?.identity !== identity)
      this.#trusted = { identity, facts: trustFacts(identity) }
    return this.#trusted.facts
  }

  async read(): ReturnType<AgentDeps['host']> {
    const { config, place, isManager, log } = this.#options
    const { address, dataPathAddress } = place()
    const metrics = splitAddress(config.metricsListen)
    // A listener on the IPv4 wildcard cannot be reached over IPv6.
    const metricsHost = isIPv4(metrics.host) && !isIPv4(address) ? dataPathAddress : address
    const facts = await this.#facts.read(sourceAddress(place())).catch((error: unknown) => {
      log.warn("failed to read the host's network configuration", { error: messageOf(error) })
      return { underlayMtu: 0, hostRoutes: [], policyRoutes: [] }
    })
    return {
      ...facts,
      hostname: config.hostname,
      skeinVersion: VERSION,
      skeinBuild: BUILD,
      listeners: this.listeners(),
      sshPorts: await readSshPorts(systemHostPaths(config.hostRoot)),
      logFormat: LOG_FORMAT,
      natMissing: await this.#nat.isMissing(),
      dataPathAddress,
      ipv6: hasIpv6(this.#options.interfaces()),
      metricsAddress: joinAddress(metricsHost, metrics.port),
      ...this.#trust(this.#options.currentIdentity()),
      apiAddress: isManager() ? joinAddress(address, splitAddress(config.listen).port) : '',
    }
  }
}

const hasIpv6 = (interfaces: Interfaces): boolean =>
  Object.values(interfaces).some(addresses => addresses?.some(({ family }) => family === 'IPv6'))

/**
 * Returns the root CA that issued a node's certificate and the root CAs that the node trusts. Root
 * rotation uses both to track its progress.
 */
function trustFacts({ certificatePem, rootPems }: Identity): TrustFacts {
  const issuer = issuingRoot(certificatePem, rootPems)
  return {
    certificateIssuer: issuer === undefined ? '' : rootDigest(issuer),
    trustedRoots: rootPems.map(rootDigest),
  }
}
