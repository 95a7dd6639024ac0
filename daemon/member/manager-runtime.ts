// Runs the manager on a node. It serves the code in manager/ over the network while the node has
// the manager role.
import type * as grpc from '@grpc/grpc-js'
import { type Recovered, nodeFs } from 'raft-ts/storage'
import type { Registry } from 'prom-client'
import { certificateRequest } from '../../proto/csr.ts'
import { createKey, identityFrom, type Identity } from '../../agent/identity/identity.ts'
import { authorityOf, certify } from '../../manager/nodes/ca/authority.ts'
import { rootsOf } from '../../manager/nodes/ca/rotation.ts'
import { withAuthorization } from '../../manager/access/authorizer.ts'
import { LOCAL_ACCESS_METHODS } from '../../manager/access/handlers.ts'
import { LOCAL_METHODS } from '../../manager/api/control.ts'
import { Manager, type ManagerHandlers, type ManagerOptions } from '../../manager/manager.ts'
import type { DialLeader } from '../../manager/nodes/dispatcher/relay.ts'
import { raftDialer } from '../../manager/state/raft/dial.ts'
import { RaftMember } from '../../manager/state/raft/member.ts'
import type { EtcdPlacement } from '../../manager/state/etcd/member.ts'
import type { StateMetrics } from '../../manager/state/metrics.ts'
import { oneOff } from '../../proto/one-off.ts'
import type { AuditEntry, ManagerFacts, ListAuditRequest } from '../../proto/index.ts'
import type { Caller, HandlersOf } from '../../proto/service.ts'
import { joinAddress, splitAddress } from '../../runtime/address.ts'
import { StatusError, messageOf } from '../../runtime/errors.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { isHostReachable, readGreeting } from '../../runtime/reachability.ts'
import { ResumedLogs } from '../api/rpc/resumed-logs.ts'
import { Dialer } from './dialer.ts'
import type { EngineFrames } from '../../proto/frame-stream.ts'
import { framesToLeader } from '../engine/leader.ts'
import { notificationSender } from '../alerts/send.ts'
import { openGitRunner } from '../git/lazy.ts'
import { followAttempts } from '../../manager/git/history/follow.ts'
import { openGitHistory, recordFetcher } from './git-history.ts'
import { httpsApiAddress } from '../host/api-address.ts'
import { healthHandlers } from '../api/rpc/health.ts'
import { managerDisk } from './manager-disk.ts'
import { raftDir, type MemberKeys } from './member-state.ts'
import type { AuditCall } from '../api/audit/audit.ts'
import { listAudit } from '../api/audit/list.ts'
import { objectName } from '../api/audit/names.ts'
import { observedHandlers, observedStore } from '../api/audit/observe.ts'
import { ruleOf } from '../api/rpc/authorize.ts'
import { ReplaceableCredentials } from '../../proto/grpc-internals/server-credentials.ts'
import { LeaderProxy } from '../api/rpc/leader-proxy.ts'
import { certificateIdentifier } from '../api/rpc/peer.ts'
import { addService, createRpcServer, type RpcOptions } from '../api/rpc/server.ts'
import type { RegistryRateLimits } from '../../services/docker/images/rate-limits.ts'
import type { NodeDeps } from './options.ts'
import { backupOf } from '../api/local/backup.ts'
import { probeTunnelPort } from '../host/tunnel-port.ts'
import { exportContent } from './backup-content.ts'
import { type BackupStreams, removeStaleBackups, stateSaver } from './save-state.ts'
import { internetClient } from './internet.ts'
import { httpsSigners } from './signers.ts'
import { stateLister } from './state-repository.ts'

/** Timeout for status and audit requests to another manager. */
const PEER_REQUEST_TIMEOUT_MS = 3_000
/** Timeout for a TCP probe. A host that accepts or refuses the connection is considered up. */
const PROBE_TIMEOUT_MS = 1_000
/** How long status waits for the leader. The rest of the CLI's timeout is for a local response. */
const LEADER_STATUS_MS = 6_000

export interface ManagerRuntimeOptions extends NodeDeps {
  readonly registry: Registry
  readonly metrics: StateMetrics
  readonly rateLimits: RegistryRateLimits
  /** The node's current identity. */
  readonly identity: () => Identity
  readonly clientCredentials: grpc.ChannelCredentials
  readonly raftId: number
  readonly keys: MemberKeys
  /**
   * The location of the cluster state in etcd, or undefined if the state is stored in the managers'
   * Raft log.
   */
  readonly etcd: EtcdPlacement | undefined
  /** Address (host:port) at which other nodes reach this manager. */
  readonly address: string
  /** Address (host:port) to listen on in addition to the configured address. */
  readonly listenAlso: string | undefined
  readonly bootstrap: boolean
  /** Returns the address of the manager that relays this node's session, if any. */
  readonly relayAddress: () => string | undefined
}

export class ManagerRuntime {
  readonly manager: Manager
  /**
   * Handlers that are also served on the local socket. Calls that only the leader can handle are
   * forwarded to the leader.
   */
  readonly handlers: Pick<ManagerHandlers, 'Control' | 'Logs'> & {
    readonly Access: HandlersOf<'Access'>
  }
  /** The certificate chain that the HTTPS API presents, or '' until it listens. */
  apiCertificatePem = ''
  readonly #options: ManagerRuntimeOptions
  readonly #server: grpc.Server
  readonly #credentials: ReplaceableCredentials
  readonly #proxy: LeaderProxy
  readonly #dialer: Dialer
  readonly #logs: ResumedLogs
  readonly #engines: HandlersOf<'Engines'>
  #closeGitHistory: (() => Promise<void>) | undefined

  private constructor(options: ManagerRuntimeOptions, manager: Manager, dialer: Dialer) {
    const { clock, log, clientCredentials } = options
    this.#options = options
    this.manager = manager
    this.#credentials = new ReplaceableCredentials(options.identity())
    this.#proxy = new LeaderProxy({
      leadership: manager,
      expectsLeader: () => manager.member.expectsLeader?.() ?? false,
      etcdError: () => manager.member.status().trouble,
      relayAddress: options.relayAddress,
      credentials: clientCredentials,
      registry: options.registry,
      clock,
      log,
    })
    this.#dialer = dialer
    const plain = manager.handlers(observedStore(manager.store))
    this.#engines = plain.Engines
    const gate = { store: manager.store, clock, ruleOf }
    const { dataDir } = options.config
    const queryAudit = (
      address: string,
      request: ListAuditRequest,
    ): Promise<readonly AuditEntry[]> => fetchAuditEntries(clientCredentials, address, request)
    const others = { store: manager.store, self: options.address, ask: queryAudit }
    const access: HandlersOf<'Access'> = {
      ...plain.Access,
      listAudit: request => listAudit(dataDir, request, others),
    }
    this.#logs = new ResumedLogs(
      this.#proxy.wrap('Logs', withAuthorization('Logs', plain.Logs, gate)),
      clock,
    )
    const local = withAuthorization('Control', plain.Control, gate)
    const control = this.#proxy.wrap('Control', local, LOCAL_METHODS)
    this.handlers = {
      Access: observedHandlers(
        'Access',
        this.#proxy.wrap('Access', withAuthorization('Access', access, gate), LOCAL_ACCESS_METHODS),
      ),
      Control: observedHandlers('Control', {
        ...control,
        listProblems: (request, caller) =>
          manager.leaderAddress() === undefined
            ? local.listProblems(request, caller)
            : withTimeout(
                clock,
                LEADER_STATUS_MS,
                'status',
                control.listProblems(request, caller),
              ).catch(() => local.listProblems(request, caller)),
      }),
      Logs: observedHandlers('Logs', this.#logs.handlers),
    }
    this.#server = this.#serve(plain)
  }

  /**
   * Opens the manager's state and starts listening.
   * @throws StatusError DataLoss, or Unavailable if the address is in use
   */
  static async start(options: ManagerRuntimeOptions): Promise<ManagerRuntime> {
    const { metrics, clock, config } = options
    await removeStaleBackups(config)
    const streams: BackupStreams = {
      state: () => backupOf(manager, { stale: false, clock }),
      content: signal => exportContent(managing, options, signal),
    }
    const save = stateSaver(streams, config, clock, () => options.identity().clusterId)
    const dialer = new Dialer(options.clientCredentials)
    const dialLeader: DialLeader = (...call) => dialer.relay(...call)
    const own = { observer: metrics.observer, save, listSaved: stateLister(clock), dialLeader }
    const git = await openGitRunner(config, clock, () => managing.apiCertificatePem)
    const gitHistory = await openGitHistory(options, options.keys)
    const all = { ...managerOptions(options), ...own, git, gitHistory }
    const manager: Manager = await Manager.open(all)
    metrics.show(manager.member)
    const keysInUse = [...manager.member.keysInUse(), ...gitHistory.keysInUse]
    await options.keys.pruneUnused(new Set(keysInUse))
    const managing: ManagerRuntime = new ManagerRuntime(options, manager, dialer)
    const peers = { store: manager.store, fetchRecords: recordFetcher(options.clientCredentials) }
    managing.#closeGitHistory = followAttempts({ ...options, ...peers }, gitHistory)
    try {
      await managing.#listen()
    } catch (error) {
      await managing.stop()
      throw error
    }
    return managing
  }

  /**
   * Makes this manager the only member of its Raft group. The manager must not be running.
   * @throws StatusError in the same cases as RaftMember.recover()
   */
  static recover(options: ManagerRuntimeOptions): Promise<Recovered> {
    return RaftMember.recover(managerOptions(options))
  }

  /**
   * Opens a call to any node's Docker Engine on behalf of a client of this manager.
   * @throws StatusError Unavailable if there is no leader
   */
  engineFrames(caller: Caller): Promise<EngineFrames> {
    const { clock } = this.#options
    const there = (address: string): EngineFrames => this.#dialer.engines(address)
    const leadership = this.manager
    const expectsLeader = (): boolean => leadership.member.expectsLeader?.() ?? false
    return framesToLeader({ leadership, expectsLeader, clock, here: this.#engines, there }, caller)
  }

  /** Switches all new connections to the node's current certificate. */
  certificateChanged(): void {
    this.#credentials.replace(this.#options.identity())
    this.#proxy.certificateChanged()
    this.#dialer.certificateChanged()
  }

  /**
   * Issues a certificate for this manager, signed by the CA in its local copy of the state. This is
   * needed if certificates expired while the cluster was down, because managers cannot connect to
   * each other until one of them has a valid certificate.
   * @throws StatusError in the same cases as certify()
   */
  async issueOwnCertificate(): Promise<Identity> {
    const { clock, random, identity } = this.#options
    const { nodeId, role } = identity()
    const cluster = this.manager.store.view(tx => tx.cluster())
    const keyPem = await createKey()
    const { certificatePem } = await certify(
      { clock, random, signers: httpsSigners(identity) },
      authorityOf(cluster),
      { csrPem: certificateRequest(keyPem), nodeId, role },
    )
    return identityFrom({ keyPem, certificatePem, rootPems: rootsOf(cluster) })
  }

  async stop(): Promise<void> {
    this.#logs.close()
    // Stopping the manager closes its streams to agents and other managers, so they fail over to
    // another manager immediately.
    await this.manager
      .stop({ transfer: true })
      .catch((error: unknown) =>
        this.#options.log.warn('manager did not shut down cleanly', { error: messageOf(error) }),
      )
    this.#options.metrics.show(undefined)
    this.#proxy.close()
    this.#dialer.close()
    this.#server.forceShutdown()
    await this.#closeGitHistory?.()
  }

  /**
   * Returns the name of the object that a call refers to, looked up in this manager's local state.
   */
  nameOf(call: AuditCall): string | undefined {
    return this.manager.store.view(tx => objectName(tx, call))
  }

  #serve(plain: ManagerHandlers): grpc.Server {
    const { clock, log, processRegistry } = this.#options
    const server = createRpcServer(clock, processRegistry)
    const rpc: RpcOptions = {
      clock,
      log,
      registry: processRegistry,
      identify: certificateIdentifier({
        roots: () => this.#options.identity().rootPems,
        clusterId: () => this.#options.identity().clusterId,
        isRevoked: nodeId =>
          this.manager.store.view(tx =>
            tx
              .list('cluster')
              .some(cluster => cluster.revoked.some(entry => entry.nodeId === nodeId)),
          ),
        nowMs: () => clock.now(),
      }),
      leaderAddress: () => this.manager.leaderAddress(),
    }
    addService(server, 'Access', this.handlers.Access, rpc)
    addService(server, 'CA', this.#proxy.wrap('CA', plain.CA, ['getRootCertificate']), rpc)
    addService(server, 'Control', this.handlers.Control, rpc)
    addService(server, 'Dispatcher', plain.Dispatcher, rpc)
    addService(server, 'Engines', plain.Engines, rpc)
    addService(server, 'Logs', this.handlers.Logs, rpc)
    addService(server, 'Raft', this.#proxy.wrap('Raft', plain.Raft), rpc)
    const health = healthHandlers(() => this.manager)
    addService(server, 'Health', health, rpc)
    return server
  }

  async #listen(): Promise<void> {
    await this.#listenAsConfigured()
    const { listenAlso, bootstrap, log } = this.#options
    if (listenAlso === undefined) return
    try {
      await this.#bind(listenAlso)
    } catch (error) {
      // A failure to listen on the additional address is fatal only on the first start. On later
      // starts, running without that address is better than failing to start.
      if (bootstrap) throw error
      log.warn('failed to listen on the additional manager address', { error: messageOf(error) })
    }
  }

  #listenAsConfigured(): Promise<void> {
    const { address, config } = this.#options
    const { listen } = config
    const { host: configuredHost, port } = splitAddress(listen)
    // The IPv4 wildcard does not accept IPv6 connections, so use the IPv6 wildcard if the manager's
    // address is IPv6.
    const host = configuredHost === '0.0.0.0' && address.startsWith('[') ? '::' : configuredHost
    return this.#bind(joinAddress(host, port), listen)
  }

  #bind(address: string, name = address): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.bindAsync(address, this.#credentials, cause => {
        if (!cause) return resolve()
        const message = `cannot listen on ${name}: ${cause.message}; if another process such as Docker Swarm is using the port, set a different one with listen in /etc/skein/skein.yml and restart the daemon`
        reject(new StatusError('Unavailable', message, { cause }))
      })
    })
  }
}

function managerOptions(options: ManagerRuntimeOptions): Omit<ManagerOptions, 'observer'> {
  const { config, clock, random, log, registry, keys } = options
  const identity = options.identity()
  const dir = raftDir(config.dataDir)
  return {
    nodeId: identity.nodeId,
    clusterId: identity.clusterId,
    raftId: options.raftId,
    etcd: options.etcd,
    address: options.address,
    bootstrap: options.bootstrap,
    dir,
    disk: () => managerDisk(dir),
    rateLimits: options.rateLimits,
    signers: httpsSigners(options.identity),
    tunnelChecks: {
      missingTools: () => options.checks.missingWireguardTools(),
      probe: (address, nonce) => probeTunnelPort(clock, address, nonce),
    },
    internet: internetClient,
    alerts: {
      send: notificationSender({ clock, internet: internetClient, rootPem: '' }),
      consoleAddress: httpsApiAddress(config, splitAddress(options.address).host),
    },
    ask: address => fetchManagerFacts(options.clientCredentials, address),
    isReachable: address => isHostReachable(address, PROBE_TIMEOUT_MS),
    readGreeting: address => readGreeting(address, 3 * PROBE_TIMEOUT_MS),
    fs: nodeFs,
    sealer: keys.sealer,
    dial: raftDialer(() => options.clientCredentials, clock, options.metrics.answered),
    heartbeatMs: config.raftHeartbeatMs,
    electionTimeoutMs: config.electionTimeoutMs,
    snapshotEntries: config.snapshotEntries,
    minFreeBytes: config.minFreeMib * 1024 * 1024,
    onFatal: options.onFatal,
    clock,
    random,
    log,
    registry,
  }
}

/**
 * Requests another manager's status. It uses a one-off connection because such requests are rare
 * and mostly made when something is wrong.
 */
async function fetchManagerFacts(
  credentials: grpc.ChannelCredentials,
  address: string,
): Promise<ManagerFacts> {
  const control = oneOff('Control', address, credentials, PEER_REQUEST_TIMEOUT_MS)
  const { facts } = await control.getManagerStatus({ all: false })
  if (facts) return facts
  throw new StatusError('Internal', 'the manager did not report its status')
}

async function fetchAuditEntries(
  credentials: grpc.ChannelCredentials,
  address: string,
  request: ListAuditRequest,
): Promise<readonly AuditEntry[]> {
  const access = oneOff('Access', address, credentials, PEER_REQUEST_TIMEOUT_MS, {
    // This limit is large enough for 1,000 audit entries of the maximum size.
    'grpc.max_receive_message_length': 16 * 1024 * 1024,
  })
  return (await access.listAudit({ ...request, all: false })).entries
}
