// A node's membership in one cluster, from joining until leaving. The agent always runs, and the
// manager runs while the node's certificate has the manager role. The role and the certificate can
// change at any time.
import { Registry } from 'prom-client'
import { equal } from '../../runtime/equal.ts'
import { issuingRoot, saveIdentity, trustOf, type Identity } from '../../agent/identity/identity.ts'
import { MetricsTokenHash } from '../../agent/identity/metrics-token.ts'
import { isUnreachable, renewIdentity } from '../../agent/identity/renewal.ts'
import { roleName } from '../../services/kinds/enum-names.ts'
import { stateMetrics, type StateMetrics } from '../../manager/state/metrics.ts'
import { NodeRole, type Node, type RootCertificates } from '../../proto/index.ts'
import { clientCredentials } from '../../proto/tls.ts'
import { joinAddress, splitAddress } from '../../runtime/address.ts'
import { detach } from '../../runtime/detach.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import { Loop } from '../../runtime/loop.ts'
import { shareResourceMetrics } from '../../runtime/resources.ts'
import { CertificateRenewer } from './certificate-renewer.ts'
import { Dialer } from './dialer.ts'
import { etcdPlacement } from './etcd.ts'
import { IdentityClaim } from './identity-claim.ts'
import { sendLeave } from './send-leave.ts'
import { RaftJoiner } from './raft-joiner.ts'
import { AutolockController } from './autolock.ts'
import type { ManagerRuntime, ManagerRuntimeOptions } from './manager-runtime.ts'
import { removeMemberState } from './member-state.ts'
import { deviceOf, updatedAddresses } from '../host/follow-addresses.ts'
import { loopbackTo } from '../host/nat.ts'
import { interfacesOf } from '../host/interfaces.ts'
import type { MembershipOptions } from './options.ts'
import { writeAddresses, type StoredAddresses } from '../host/stored-addresses.ts'
import type { RegistryRateLimits } from '../../services/docker/images/rate-limits.ts'
import { nodeRateLimits } from './rate-limits.ts'
import { AgentRuntime } from './agent-runtime.ts'

/**
 * Timeout for a manager's request to renew its expired certificate. It is short because the manager
 * can fall back to signing a certificate itself.
 */
const EXPIRED_CALL_MS = 2_000
const LEAD_LIMIT_MS = 20_000

export class Membership {
  readonly registry = new Registry()
  readonly #options: MembershipOptions
  readonly #metrics: StateMetrics
  readonly #credentials: ReturnType<typeof clientCredentials>
  readonly #dialer: Dialer
  readonly #rateLimits: RegistryRateLimits
  readonly #renewer: CertificateRenewer
  readonly #group: RaftJoiner
  readonly #lock: AutolockController
  readonly #claim: IdentityClaim
  /**
   * Saves the latest root certificates received from the managers, and retries until that succeeds.
   */
  readonly #rootsLoop: Loop
  #roots: RootCertificates | undefined
  readonly #metricsToken: MetricsTokenHash
  readonly #ended = new AbortController()
  readonly #interfaces: ReturnType<typeof interfacesOf>
  #identity: Identity
  #addresses: StoredAddresses
  #working: AgentRuntime | undefined
  #managing: ManagerRuntime | undefined
  #node: Node | undefined
  #isLeaving = false

  constructor(options: MembershipOptions) {
    this.#options = options
    this.#identity = options.identity
    this.#addresses = options.place
    this.#interfaces = interfacesOf(options.clock, options.config.runDir, options.commands)
    shareResourceMetrics(options.processRegistry, this.registry)
    this.#metrics = stateMetrics(this.registry)
    this.#credentials = clientCredentials(() => trustOf(this.#identity))
    this.#dialer = new Dialer(this.#credentials, address => this.#route(address))
    this.#rateLimits = nodeRateLimits(options)
    this.#claim = new IdentityClaim(options.clock)
    this.#group = new RaftJoiner({
      ...options,
      dialer: this.#dialer,
      managing: () => this.#managing,
      shouldBeManager: () => !this.#claim.isInDoubt && this.#node?.spec?.role !== NodeRole.WORKER,
      listedAddress: () => this.#node?.manager?.address || undefined,
      ownAddress: () => this.ownAddress,
      managers: () => this.managers(),
      rejoinAsNewMember: managing => options.exclusive(() => this.#rejoinAsNewMember(managing)),
    })
    this.#lock = new AutolockController({
      ...options,
      managing: () => this.#managing,
      saveIdentity: saved => this.#saveIdentity(saved),
      renew: reason => this.#renewer.renew(reason),
    })
    this.#renewer = new CertificateRenewer({
      ...options,
      registry: this.registry,
      identity: () => this.#identity,
      managers: () => this.managers(),
      renew: (identity, managers) => this.#renew(identity, managers),
      renewed: renewed => options.exclusive(() => this.#adopt(renewed)),
    })
    this.#metricsToken = new MetricsTokenHash(options.fs, options.identityDir)
    this.#rootsLoop = new Loop({
      ...options,
      name: 'root certificates',
      pass: async () => {
        if (this.#roots) await this.#rootsChanged(this.#roots)
        await this.#saveMetricsToken()
      },
    })
  }

  get identity(): Identity {
    return this.#identity
  }

  /** The SHA-256 of the cluster's metrics token. Empty if there is no token. */
  get metricsTokenHash(): Uint8Array {
    return this.#metricsToken.current
  }

  get place(): StoredAddresses {
    return this.#addresses
  }

  /** Returns the node's stored addresses, updated to match the host's current interfaces. */
  #currentAddresses(): StoredAddresses {
    const { config, fs, log } = this.#options
    const before = this.#addresses
    const interfaces = this.#interfaces()
    const place = this.#claim.check(
      updatedAddresses(before, interfaces, this.#node?.spec?.dataPathAddress ?? ''),
      interfaces,
    )
    if (place === before) return place
    this.#addresses = place
    writeAddresses(fs, config.dataDir, place).catch((error: unknown) =>
      log.warn('failed to save node address', { error: messageOf(error) }),
    )
    const isMoved =
      place.address !== before.address ||
      place.dataPathAddress !== before.dataPathAddress ||
      place.localAddress !== before.localAddress
    if (!isMoved) return place
    const { address, dataPathAddress } = place
    log.warn('host address changed', { address, data_path_address: dataPathAddress })
    if (this.#managing) this.#working?.agent.preferManager(this.ownAddress)
    this.#working?.agent.describe()
    this.#group.check()
    return place
  }

  /** The running manager, or undefined while the node is a worker. */
  get managing(): ManagerRuntime | undefined {
    return this.#managing
  }

  get working(): AgentRuntime | undefined {
    return this.#working
  }

  /** This node's Node object, as last received from the managers. */
  get node(): Node | undefined {
    return this.#node
  }

  /**
   * The address (host:port) that this node's manager listens on, or would listen on if it were
   * running.
   */
  get ownAddress(): string {
    return joinAddress(this.place.address, splitAddress(this.#options.config.listen).port)
  }

  /** A node behind NAT connects to its own manager directly, because few NATs send traffic back. */
  #route(address: string): string {
    if (address !== this.ownAddress) return address
    const isLocal = deviceOf(this.#interfaces(), this.place.address) !== undefined
    return isLocal ? address : loopbackTo(this.#options.config.listen)
  }

  /** The known managers. A manager that relays this node's session comes first. */
  managers(): readonly string[] {
    const known = this.#working?.agent.status().managers ?? this.place.managers
    const relay = this.#relayAddress()
    return relay === undefined ? known : [...new Set([relay, ...known])]
  }

  #relayAddress(): string | undefined {
    return this.#working?.agent.relayAddress()
  }

  /** The leader's rejection, if another host has this node's identity. */
  get cloneError(): StatusError | undefined {
    return this.#claim.rejection
  }

  /**
   * Starts the agent, and the manager if the node has that role.
   * @param initialize writes the initial objects of a new cluster in which this node is the only
   * manager
   * @param leader the address at which to open the first session, if it is known
   */
  async enter(
    initialize?: (managing: ManagerRuntime) => Promise<void>,
    leader?: string,
  ): Promise<void> {
    const isManager = this.#identity.role === 'manager'
    this.#claim.begin(this.place, this.#interfaces())
    await this.#metricsToken.load()
    // A clone must not vote as the original, so on another machine the agent goes first.
    const isDeferred = this.#claim.isInDoubt
    if (isManager && !isDeferred) await this.#startManager(initialize !== undefined)
    if (this.#managing && initialize) await initialize(this.#managing)
    const { managers } = this.place
    this.#working = new AgentRuntime({
      ...this.#options,
      registry: this.registry,
      dialer: this.#dialer,
      rateLimits: this.#rateLimits,
      place: () => this.#currentAddresses(),
      interfaces: this.#interfaces,
      managers: isManager ? [this.ownAddress, ...managers] : managers,
      isManager: () => this.#managing !== undefined,
      isMoved: () => this.#claim.isMoved,
      onClone: error => this.#rejectedAsClone(error),
      onNode: node => this.#nodeChanged(node),
      onRoots: roots => {
        this.#roots = roots
        this.#metricsToken.set(roots.metricsTokenHash)
        this.#rootsLoop.trigger()
      },
      currentIdentity: () => this.#identity,
    })
    this.#working.disk.start()
    this.#working.logArchive.trim()
    if (leader !== undefined) this.#working.agent.preferManager(leader)
    await this.#working.agent.start()
    if (isDeferred) {
      if (this.managers().some(address => address !== this.ownAddress)) await this.#claim.decided()
      if (this.#claim.rejection) return
      if (isManager) await this.#startManager(false)
      this.#working.agent.describe()
    }
    this.#renewer.start()
  }

  /** Stops everything that acts in the node's name. The manager's state stays on disk. */
  #rejectedAsClone(error: StatusError): void {
    this.#claim.rejected(error)
    this.#stopLoops()
    const stopped = this.#options.exclusive(async () => {
      const managing = this.#managing
      this.#managing = undefined
      await managing?.stop()
    })
    detach(this.#options.log, 'stopping the manager', stopped)
  }

  #stopLoops(): void {
    // Do not await the background loops, because they may be waiting for the exclusive lock that
    // the caller holds. When they eventually acquire the lock, they do no further work.
    for (const loop of [this.#renewer, this.#group, this.#lock, this.#rootsLoop])
      detach(this.#options.log, 'stopping a loop', loop.stop())
  }

  /**
   * Stops all of the node's components, but leaves containers running. If this node is the leader,
   * it transfers leadership first.
   */
  async exit(): Promise<void> {
    this.#ended.abort(new StatusError('Cancelled', 'the node is shutting down'))
    this.#stopLoops()
    await this.#working?.stop()
    await this.#managing?.stop()
    this.#dialer.close()
  }

  /**
   * The error from this manager's last failed request to join the Raft group, or undefined if none
   * has failed.
   */
  get joinError(): StatusError | undefined {
    return this.#group.joinError
  }

  /**
   * Notifies the managers that this node is leaving. If this node is itself a manager, its own
   * address is tried last.
   * @returns the tasks whose standalone containers may keep running on this host
   * @throws StatusError Unavailable if no manager is reachable and `force` is false
   */
  async announceLeaving(force: boolean): Promise<readonly string[]> {
    // The managers would take a clone's notification for the original's.
    if (this.#claim.rejection) return []
    const others = this.managers().filter(address => address !== this.ownAddress)
    this.#isLeaving = true
    const addresses = this.#managing ? [...others, this.ownAddress] : others
    const { response, failure } = await sendLeave(this.#dialer, addresses, force)
    if (response) return response.stayingTaskIds
    if (force) {
      this.#options.log.warn('leaving the cluster without notifying the managers', {
        error: messageOf(failure),
      })
      return []
    }
    this.#isLeaving = false
    if (this.#node) this.#nodeChanged(this.#node)
    const message = `failed to notify any manager (${messageOf(failure)}); to leave anyway, run: skein swarm leave --force`
    throw new StatusError('Unavailable', message, { cause: failure })
  }

  /**
   * Makes this manager the only member of its Raft group and waits until it is the leader. The
   * agent and its containers keep running.
   * @throws StatusError in the same cases as RaftMember.recover(). The manager then keeps running
   * unchanged.
   */
  async recover(): Promise<void> {
    const { ManagerRuntime } = await import('./manager-runtime.ts')
    await this.#managing?.stop()
    this.#managing = undefined
    try {
      const recovered = await ManagerRuntime.recover(await this.#managingOptions(false))
      this.#options.log.warn('forced a new Raft group with this manager as its only member', {
        last_index: recovered.lastIndex,
        commit_index: recovered.commitIndex,
        lost: recovered.lost.map(member => member.address),
      })
    } finally {
      await this.#startManager(false)
    }
    await this.managing?.manager.untilLeading(LEAD_LIMIT_MS)
  }

  async #startManager(bootstrap: boolean): Promise<void> {
    // Imported on demand, because the manager's modules use a lot of memory and workers do not need
    // them.
    const { ManagerRuntime } = await import('./manager-runtime.ts')
    this.#managing = await ManagerRuntime.start(await this.#managingOptions(bootstrap))
    if (this.#lock.isLocked) await this.#saveIdentity()
    this.#lock.follow(this.#managing)
    if (!bootstrap) this.#group.check()
  }

  /**
   * Saves the cluster's current root certificates and reports them to the managers. Then renews the
   * node certificate if the managers have requested it.
   */
  async #rootsChanged({ pem: pems, renew, renewWithinMs }: RootCertificates): Promise<void> {
    const { rootPems, certificatePem } = this.#identity
    if (pems.length === 0 || this.#ended.signal.aborted) return
    if (issuingRoot(certificatePem, pems) === undefined) {
      this.#options.log.error(
        "this node's certificate was not issued by any root CA that the managers trust; keeping the current root certificates",
      )
      return
    }
    if (!equal(pems, rootPems)) {
      await this.#options.exclusive(async () => {
        if (this.#ended.signal.aborted) return
        const before = this.#identity
        this.#identity = { ...before, rootPems: pems }
        try {
          await this.#saveIdentity()
        } catch (error) {
          // Roll back the in-memory identity, because the node must not report root certificates
          // that it would lose on restart.
          this.#identity = before
          throw error
        }
        this.#managing?.certificateChanged()
        this.#working?.agent.describe()
      })
    }
    if (renew && issuingRoot(this.#identity.certificatePem, pems) !== pems.at(-1))
      this.#renewer.renew('the cluster has a new root CA', renewWithinMs)
    this.#renewer.check()
  }

  async #saveMetricsToken(): Promise<void> {
    if (this.#metricsToken.isSaved) return
    await this.#options.exclusive(async () => {
      if (!this.#ended.signal.aborted) await this.#metricsToken.save()
    })
  }

  /**
   * Requests a certificate from the managers. If this node is a manager with an expired certificate
   * and no manager is reachable, it signs a new certificate itself.
   */
  async #renew(identity: Identity, managers: readonly string[]): Promise<Identity> {
    const nowMs = this.#options.clock.now()
    const managing = nowMs >= identity.expiresAtMs ? this.#managing : undefined
    const routes = managers.map(address => this.#route(address))
    try {
      return await renewIdentity(identity, routes, nowMs, managing && EXPIRED_CALL_MS)
    } catch (error) {
      if (!managing || !isUnreachable(error)) throw error
      const renewed = await managing.issueOwnCertificate()
      // Renew the certificate again, this time through the cluster, because later renewals require
      // a certificate that the cluster has on record.
      this.#renewer.renew(
        'the current certificate was issued locally while the other managers were unreachable',
      )
      return renewed
    }
  }

  #saveIdentity(options = { locked: this.#identity.role === 'manager' }): Promise<void> {
    const { fs, identityDir } = this.#options
    const key = options.locked ? this.#lock.identityKey : undefined
    return saveIdentity(fs, identityDir, this.#identity, key)
  }

  async #managingOptions(bootstrap: boolean): Promise<ManagerRuntimeOptions> {
    const { config, fs } = this.#options
    const { raftId, keys } = await this.#lock.open()
    return {
      ...this.#options,
      registry: this.registry,
      metrics: this.#metrics,
      rateLimits: this.#rateLimits,
      identity: () => this.#identity,
      clientCredentials: this.#credentials,
      raftId,
      keys,
      etcd: await etcdPlacement(config, fs),
      address: this.ownAddress,
      listenAlso: this.place.listen,
      bootstrap,
      relayAddress: () => this.#relayAddress(),
    }
  }

  async #rejoinAsNewMember(managing: ManagerRuntime): Promise<void> {
    if (this.#ended.signal.aborted || this.#managing !== managing) return
    this.#options.log.info(
      'this manager was removed from the Raft group; rejoining as a new member',
    )
    await this.#stopManaging()
    await this.#startManager(false)
  }

  async #stopManaging(): Promise<void> {
    const managing = this.#managing
    this.#managing = undefined
    this.#lock.unfollow()
    await managing?.stop()
    this.#lock.discardKeys()
    await removeMemberState(this.#options.fs, this.#options.config.dataDir)
  }

  #nodeChanged(node: Node): void {
    this.#node = node
    this.#claim.accepted()
    // A manager is demoted when it leaves. Do not renew the certificate for the worker role,
    // because a new certificate would invalidate the return key that lets this host rejoin as the
    // same node.
    if (this.#isLeaving) return
    const wanted = roleName(node.spec?.role ?? NodeRole.WORKER)
    // A manager that is being demoted keeps its role until it has left the Raft group, because its
    // vote may be needed until then.
    const isDue = wanted === 'manager' || node.manager === null
    this.#renewer.setDesiredRole(isDue ? wanted : this.#identity.role)
    this.#group.check()
  }

  /** Switches to a new certificate, and starts or stops the manager if the role has changed. */
  async #adopt(identity: Identity): Promise<void> {
    if (this.#ended.signal.aborted) return
    const { log } = this.#options
    const before = this.#identity.role
    this.#identity = identity
    await this.#saveIdentity()
    this.#managing?.certificateChanged()
    this.#dialer.certificateChanged()
    this.#working?.agent.describe()
    if (identity.role === before) return
    log.info('node role changed', { from: before, to: identity.role })
    if (identity.role === 'manager') await this.#startManager(false)
    else await this.#stopManaging()
    this.#working?.agent.describe()
  }
}
