// The HTTPS listener for the console and remote clients. It is open while this node is a manager.
import { createServer, type Server } from 'node:https'
import type { Socket } from 'node:net'
import type { SecureContextOptions, TlsOptions } from 'node:tls'
import { credentialApiNames } from '../../../manager/access/api-names.ts'
import type { ReadTx, Store } from '../../../manager/state/store/types.ts'
import type { SiteCertificate } from '../../../proto/index.ts'
import { splitAddress } from '../../../runtime/address.ts'
import { detach } from '../../../runtime/detach.ts'
import { StatusError, messageOf } from '../../../runtime/errors.ts'
import { ResourcePool, limitConnections } from '../../../runtime/resources.ts'
import { untilTick } from '../../../runtime/tick.ts'
import type { ListenerDeps } from '../deps.ts'
import { allowHalfOpen, HTTPS_OPTIONS } from '../docker/server.ts'
import { healthHandlers } from '../rpc/health.ts'
import { accessOf, controlOf, localHandlers, logsOf } from '../local/local.ts'
import type { SkeinNode } from '../../node/node.ts'
import { listening } from '../http/listen.ts'
import { type ConsoleCertificate, serveConsoleHost } from './console-host.ts'
import { roleWarnings } from './oidc-roles.ts'
import type { UserCalls, ConsoleSite } from './site.ts'

/** The value of --api-listen that disables the listener. */
export const OFF = 'off'

/**
 * Intervals for checking the node's role and the certificates. The first interval
 * applies while the node is not in a cluster, and the second applies after it has joined one.
 */
const POLL_MS = 1_000
const SLOW_POLL_MS = 5_000
const RETRY_MS = 30_000
const RENEW_MS = 24 * 3_600_000

export interface HttpsListenerDeps extends ListenerDeps {
  /** Loads the factory function for the console. */
  readonly site?: () => Promise<(calls: UserCalls) => ConsoleSite>
}

interface HttpsListener {
  readonly server: Server
  readonly setConsoleCertificate: (certificate: ConsoleCertificate | undefined) => void
}

/**
 * Opens the listener whenever the node becomes a manager, and closes it when the node is no longer
 * a manager.
 */
export function serveHttpsApi(node: SkeinNode, deps: HttpsListenerDeps): { close(): void } {
  const { config, clock, log } = deps
  if (config.apiListen === OFF) return { close: () => undefined }
  if (config.oidcIssuer !== '') for (const warning of roleWarnings(config)) log.warn(warning)
  const address = config.apiListen
  const failure = (reason: string): string =>
    `cannot listen on ${address}: ${reason}; choose another address with --api-listen`
  let listener: HttpsListener | undefined
  let served = ''
  let certificatePem = ''
  let renewAtMs = 0
  let cancel = (): void => undefined
  const reconcile = async (): Promise<number> => {
    const { membership } = node
    const store = membership?.managing?.manager.store
    const cluster = store?.view(tx => tx.list('cluster')[0] ?? null)
    if (!membership || !store || !cluster) {
      close(listener?.server)
      listener = undefined
      return membership?.identity.role === 'worker' ? SLOW_POLL_MS : POLL_MS
    }
    const { rootCa, spec } = cluster
    const managed = store.view(consoleCertificateOf)
    const inputs = [rootCa?.certificatePem, rootCa?.nextCertificatePem, spec?.proxy?.consoleHost]
    const clientNames = store.view(credentialApiNames)
    const known = [...inputs, managed?.chainPem, ...clientNames].join()
    if (listener && membership.managing) membership.managing.apiCertificatePem = certificatePem
    if (listener && known === served && clock.monotonic() < renewAtMs)
      return untilTick(clock, SLOW_POLL_MS)
    // Imported on demand, so that workers never load the X.509 library or the HTTPS API.
    const { httpsCertificate } = await import('./certificate.ts')
    const material = await httpsCertificate(membership, cluster, deps, clientNames)
    if (listener) listener.server.setSecureContext(material)
    else {
      const created = await createHttpsServer(node, deps, material)
      await listening(created.server, splitAddress(address), failure)
      listener = created
    }
    listener.setConsoleCertificate(
      managed && {
        host: managed.id,
        material: { ...material, cert: managed.chainPem, key: managed.keyPem },
      },
    )
    certificatePem = String(material.cert)
    if (membership.managing) membership.managing.apiCertificatePem = certificatePem
    served = known
    renewAtMs = clock.monotonic() + RENEW_MS
    return untilTick(clock, SLOW_POLL_MS)
  }
  const poll = (): void => {
    const scheduled = reconcile()
      .catch((error: unknown) => {
        log.warn('failed to set up the HTTPS API listener', { error: messageOf(error) })
        return RETRY_MS
      })
      .then(delayMs => {
        cancel = clock.after(delayMs, poll)
      })
    detach(log, 'HTTPS listener', scheduled)
  }
  poll()
  return {
    close() {
      cancel()
      close(listener?.server)
    },
  }
}

function consoleCertificateOf(tx: ReadTx): SiteCertificate | undefined {
  const certificate = tx.get('certificate', tx.cluster().spec?.proxy?.consoleHost ?? '')
  return certificate?.chainPem ? certificate : undefined
}

function close(server: Server | undefined): void {
  server?.close()
  server?.closeAllConnections()
}

async function createHttpsServer(
  node: SkeinNode,
  deps: HttpsListenerDeps,
  material: SecureContextOptions,
): Promise<HttpsListener> {
  const [{ createHttpsApi }, { dockerBackend }, site] = await Promise.all([
    import('./api.ts'),
    import('../docker/node-routes.ts'),
    deps.site?.(),
  ])
  const store = (): Store => {
    const { managing } = node.membership ?? {}
    if (managing) return managing.manager.store
    throw new StatusError(
      'Unavailable',
      'this node is no longer a manager; send the request to another manager',
    )
  }
  const local = localHandlers(node, deps)
  const {
    dispatcher: people,
    http,
    command,
    close,
  } = createHttpsApi({
    ...deps,
    store,
    hasLeader: () => {
      const { manager } = node.membership?.managing ?? {}
      return manager !== undefined && (manager.isLeader() || manager.leaderAddress() !== undefined)
    },
    catchUp: async timeoutMs => node.membership?.managing?.manager.member.readIndex(timeoutMs),
    nodeId: () => node.membership?.identity.nodeId ?? '',
    backend: dockerBackend(node, deps),
    site,
    handlers: service => {
      if (service === 'Access') return accessOf(node)
      if (service === 'Control') return controlOf(node)
      if (service === 'Logs') return logsOf(node)
      if (service === 'Local') return local
      return healthHandlers(() => node.membership?.managing?.manager)
    },
  })
  const options: TlsOptions = {
    ...material,
    requestCert: true,
    rejectUnauthorized: false,
    // Browsers offer both HTTP/1.1 and HTTP/2. The CLI offers only HTTP/2.
    ALPNCallback: ({ protocols }) => (protocols.includes('http/1.1') ? 'http/1.1' : 'h2'),
  }
  const server = createServer({ ...HTTPS_OPTIONS, ...options }, (request, response) =>
    people.request(request, response),
  )
  const setConsoleCertificate = serveConsoleHost(server, options, deps.clock)
  const [http1] = server.listeners('secureConnection')
  server.removeAllListeners('secureConnection')
  server.on('secureConnection', socket => {
    if (socket.alpnProtocol === 'h2') {
      // An HTTP/2 client that closes its side has gone, even if it was killed before its GOAWAY.
      socket.allowHalfOpen = false
      command(socket)
    } else http1?.call(server, socket)
  })
  allowHalfOpen(server)
  limitConnections(server, new ResourcePool(deps.registry, 'https_connections'))
  server.on('close', close)
  server.on('clientError', (error, socket) => http.clientError(error, socket as Socket))
  server.on('upgrade', (request, socket: Socket, head) => people.upgrade(request, socket, head))
  return { server, setConsoleCertificate }
}
