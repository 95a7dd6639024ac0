// Runs the checks that precede `swarm init` and `swarm join`. A fault stops the command before the
// node or the cluster changes, and a note becomes a warning.
import { networkInterfaces } from 'node:os'
import { readHostRoutes } from '../../agent/network/kernel/facts.ts'
import { WIREGUARD_DEVICE } from '../../agent/network/wireguard/config.ts'
import type { JoiningNetwork, JoiningTunnel } from '../../proto/index.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import { newId } from '../../runtime/random.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import type { HostFinding } from '../doctor/finding.ts'
import { sourceAddress, type StoredAddresses } from '../host/stored-addresses.ts'
import { echoOnTunnelPort } from '../host/tunnel-port.ts'
import type { NodeDeps } from '../member/options.ts'
import { allRoutes } from '../../services/net/overlaps.ts'

const OVERRIDE =
  'To continue anyway, use --skip-checks, or set host-checks: warn in the daemon configuration'

export class Preflight {
  readonly #deps: NodeDeps
  readonly #isSkipped: boolean
  readonly #warnings = new Set<string>()
  /** A join can contact the same manager repeatedly, but the path to it is checked once. */
  readonly #checkedManagers = new Set<string>()

  constructor(deps: NodeDeps, isSkipped: boolean) {
    this.#deps = deps
    this.#isSkipped = isSkipped
  }

  get warnings(): string[] {
    return [...this.#warnings]
  }

  /** @throws StatusError in the same cases as judge() */
  async checkHost(): Promise<void> {
    if (!this.#isSkipped) this.judge(await this.#deps.checks.host())
  }

  /**
   * Checks the path to a manager that has responded.
   * @param observed findings from that manager's response
   * @throws StatusError in the same cases as judge()
   */
  async checkManager(manager: string, observed: readonly HostFinding[]): Promise<void> {
    if (this.#isSkipped || this.#checkedManagers.has(manager)) return
    this.judge(observed)
    this.judge(await this.#deps.checks.path(manager))
    this.#checkedManagers.add(manager)
  }

  /** Returns the host's routes, or none if they cannot be read. */
  routes(): Promise<readonly string[]> {
    const { commands, log } = this.#deps
    return readHostRoutes(commands).then(allRoutes, (error: unknown) => {
      log.warn("failed to read the host's routes", { error: messageOf(error) })
      return []
    })
  }

  /**
   * Describes the host's network, so that the managers can check it against the cluster.
   * @param resources receives the socket that responds to the leader's probe
   */
  async network(
    place: StoredAddresses,
    resources: AsyncDisposableStack,
  ): Promise<JoiningNetwork | undefined> {
    if (this.#isSkipped) return undefined
    return {
      routes: [...(await this.routes())],
      natAddress: place.localAddress === undefined ? '' : place.dataPathAddress,
      warnOnly: this.#deps.config.hostChecks === 'warn',
      tunnel: await this.#tunnel(place, resources),
    }
  }

  async #tunnel(place: StoredAddresses, resources: AsyncDisposableStack): Promise<JoiningTunnel> {
    const { checks, random } = this.#deps
    const missingTools = [...(await checks.missingWireguardTools())]
    const tunnel = { missingTools, address: place.dataPathAddress, nonce: '', isPortInUse: false }
    const nonce = newId(random)
    try {
      resources.use(await echoOnTunnelPort(sourceAddress(place), nonce))
      return { ...tunnel, nonce }
    } catch (error) {
      // A host that was a node before may still have its tunnel.
      const isOwn = WIREGUARD_DEVICE in networkInterfaces()
      const isInUse = (error as NodeJS.ErrnoException).code === 'EADDRINUSE'
      return { ...tunnel, isPortInUse: isInUse && !isOwn }
    }
  }

  /**
   * Records notes as warnings. They are also logged, because Docker clients do not show them.
   * @throws StatusError FailedPrecondition with every fault and its remedy
   */
  judge(findings: readonly HostFinding[]): void {
    if (this.#isSkipped) return
    const { config, log } = this.#deps
    const faults = findings.filter(({ verdict }) => verdict === 'fault')
    if (faults.length > 0 && config.hostChecks === 'enforce')
      throw new StatusError('FailedPrecondition', `${faults.map(describe).join('. ')}. ${OVERRIDE}`)
    for (const warning of findings.filter(({ verdict }) => verdict !== 'ok').map(describe)) {
      this.#warnings.add(warning)
      log.warn('host check reported a problem', { warning })
    }
  }
}

function describe({ text, next }: HostFinding): string {
  return sanitizeLine(next === undefined ? text : `${text}; ${next}`)
}
