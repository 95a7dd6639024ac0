// Assembles the HTTPS API: authentication, sessions, the console and the Docker API.
import type { Duplex } from 'node:stream'
import type { Store } from '../../../manager/state/store/types.ts'
import type { Caller, HandlersOf } from '../../../proto/service.ts'
import type { ListenerDeps } from '../deps.ts'
import type { BackendDeps } from '../docker/backend.ts'
import { DockerHttp } from '../docker/server.ts'
import { VERSION } from '../../version.ts'
import { userCalls } from './calls.ts'
import { RemoteDockerApi } from './docker.ts'
import { remoteCliServer, type RemoteServiceName } from './remote-cli.ts'
import { callProofOf, identify, identifyCall } from './identify.ts'
import { NewCredentials, type NewCredentialsDeps } from './new-credentials.ts'
import { Oidc } from './oidc.ts'
import { createPrecheck } from './precheck.ts'
import { HttpsDispatcher } from './server.ts'
import { SessionTickets } from './session-tickets.ts'
import { RejectedCredentials } from './rejected-credentials.ts'
import { Sessions } from './session.ts'
import type { ConsoleSite, UserCalls } from './site.ts'
import type { Principal } from '../../../manager/access/principal.ts'
import type { Clock } from '../../../runtime/clock.ts'

export interface HttpsApiDeps extends Omit<ListenerDeps, 'random'>, NewCredentialsDeps {
  readonly nodeId: () => string
  /**
   * Returns this manager's local store.
   * @throws StatusError if the node is not a manager
   */
  readonly store: () => Store
  /** @throws StatusError if the node is not a manager */
  readonly handlers: (service: RemoteServiceName) => object
  readonly backend: BackendDeps
  /** Creates the console. */
  readonly site?: ((calls: UserCalls) => ConsoleSite) | undefined
}

/**
 * A credential's last-used time is updated at most this often, because each write requires a
 * quorum.
 */
const PRECISION_MS = 10 * 60_000
const BATCH_MS = 5_000

type Uses = Parameters<HandlersOf<'Access'>['noteUse']>[0]

/** Collects the times at which credentials were used, and reports them to the leader in batches. */
class CredentialUsageReporter {
  readonly #clock: Clock
  readonly #store: (uses: Uses) => Promise<unknown>
  readonly #pending = new Map<string, { atMs: number; from: string }>()

  /**
   * @param store saves a batch of usage times. Failures are ignored, because the credential is
   * reported again the next time it is used.
   */
  constructor(clock: Clock, store: (uses: Uses) => Promise<unknown>) {
    this.#clock = clock
    this.#store = store
  }

  note({ credential }: Principal, from: string): void {
    const atMs = this.#clock.now()
    if (atMs - credential.lastUsedAtMs < PRECISION_MS) return
    if (this.#pending.size === 0) this.#clock.after(BATCH_MS, () => this.#send())
    this.#pending.set(credential.id, { atMs, from })
  }

  #send(): void {
    const uses = [...this.#pending].map(([id, use]) => ({ id, ...use }))
    this.#pending.clear()
    this.#store({ uses }).catch(() => undefined)
  }
}

export function createHttpsApi(deps: HttpsApiDeps): {
  readonly dispatcher: HttpsDispatcher
  readonly http: DockerHttp
  /** Serves the CLI on a connection that negotiated HTTP/2. */
  readonly command: (connection: Duplex) => void
  readonly close: () => void
} {
  const { clock, log, registry, nodeId, store, hasLeader, audit } = deps
  const access = (): HandlersOf<'Access'> => deps.handlers('Access') as HandlersOf<'Access'>
  const control = (): HandlersOf<'Control'> => deps.handlers('Control') as HandlersOf<'Control'>
  const self = (): Caller => ({ nodeId: nodeId(), role: 'manager', address: 'local' })
  const docker = new RemoteDockerApi({ backend: deps.backend, store, hasLeader, clock, audit })
  const precheck = createPrecheck(deps)
  const calls = userCalls(
    service => deps.handlers(service as RemoteServiceName),
    docker,
    audit,
    precheck,
  )
  const uses = new CredentialUsageReporter(clock, async used => access().noteUse(used, self()))
  const tickets = new SessionTickets(store, clock)
  const rejected = new RejectedCredentials(store(), audit, () => clock.now())
  const used: CredentialUsageReporter['note'] = (principal, from) => uses.note(principal, from)
  const newCredentials = new NewCredentials(deps)
  const identifying = { newCredentials, rejected, passes: tickets, store, clock, nodeId, used }
  const http = new DockerHttp({ clock, log, registry, version: VERSION })
  const sessions = new Sessions({ clock, nodeId, access, store, audit, passes: tickets })
  const site = deps.site?.(calls)
  const dispatcher = new HttpsDispatcher({
    clock,
    identify: (request, via) => identify(request, via, identifying),
    docker,
    http,
    sessions,
    oidc: new Oidc({ config: deps.config, log, audit, sessions, clock }),
    webhook: { clock, store, poll: async stack => control().pollGit({ stack }, self()) },
    rootPem: () => store().view(tx => tx.cluster().rootCa?.certificatePem ?? ''),
    site,
  })
  const commands = remoteCliServer({
    ...deps,
    precheck,
    prepare: call => newCredentials.replicated(callProofOf(call).id),
    identify: call => identifyCall(call, identifying),
  })
  const close = (): void => {
    site?.close?.()
    commands.close()
    rejected.close()
  }
  return { dispatcher, http, command: commands.accept, close }
}
