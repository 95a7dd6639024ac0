// One client for each listener of a daemon.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type PeerCertificate, createSecureContext } from 'node:tls'
import { ChannelCredentials } from '@grpc/grpc-js'
import { API_SERVER_UNIT } from '../../../proto/certificate.ts'
import { clientCredentials } from '../../../proto/tls.ts'
import type { Daemon } from '../bed/testbed.ts'
import { HttpClient } from './http.ts'
import { RpcClient } from './rpc.ts'

export interface Clients {
  readonly daemon: Daemon
  /** The cluster's Docker API on the local socket. */
  readonly docker: HttpClient
  /** The node-local Docker API. */
  readonly nodeDocker: HttpClient
  /** A client that calls the Docker API and the console over HTTPS with a token. */
  readonly https: HttpClient
  /** A client for the HTTPS listener that sends no token. */
  readonly browser: HttpClient
  readonly metrics: HttpClient
  /** Clients for the node's proxy. A request's `host` header selects the route. */
  readonly proxyHttp: HttpClient
  readonly proxyHttps: HttpClient
  /** A gRPC client for the local socket. */
  readonly rpc: RpcClient
  /** gRPC over HTTPS, with a token. */
  readonly remoteRpc: RpcClient
  /** A client for the managers' port that presents this node's certificate. */
  readonly managerRpc: RpcClient
  /** A client for the managers' port that presents no certificate, like a joining node. */
  readonly joinerRpc: RpcClient
}

export interface ClientAccess {
  readonly token: string
  /** The root certificate of the routed host names. */
  readonly siteRootPem: string
}

export function localRpc({ sockets }: Daemon): RpcClient {
  const credentials = ChannelCredentials.createInsecure()
  return new RpcClient({ socketPath: sockets.control, credentials })
}

export function clientsOf(
  daemon: Daemon,
  rootPem: string,
  { token, siteRootPem }: ClientAccess,
): Clients {
  const { sockets } = daemon
  const secureContext = createSecureContext({ ca: rootPem })
  const tls = { secureContext, checkServerIdentity }
  const nodePem = readFileSync(join(daemon.dataDir, 'identity', 'node.pem'), 'utf8')
  const onManagerPort = (identity: object): RpcClient =>
    new RpcClient({
      socketPath: sockets.rpc,
      credentials: clientCredentials(() => ({ rootPems: [rootPem], ...identity })),
    })
  return {
    daemon,
    docker: new HttpClient({ socketPath: sockets.docker }),
    nodeDocker: new HttpClient({ socketPath: sockets.node }),
    https: new HttpClient({
      socketPath: sockets.https,
      tls,
      headers: { authorization: `Bearer ${token}` },
    }),
    browser: new HttpClient({ socketPath: sockets.https, tls }),
    metrics: new HttpClient({ socketPath: sockets.metrics }),
    proxyHttp: new HttpClient({ socketPath: sockets.proxyHttp }),
    proxyHttps: new HttpClient({
      socketPath: sockets.proxyHttps,
      tls: { secureContext: createSecureContext({ ca: siteRootPem }) },
    }),
    rpc: localRpc(daemon),
    remoteRpc: new RpcClient({
      socketPath: sockets.https,
      credentials: ChannelCredentials.createFromSecureContext(secureContext, {
        checkServerIdentity,
      }),
      token,
    }),
    managerRpc: onManagerPort({ certificatePem: nodePem, keyPem: nodePem }),
    joinerRpc: onManagerPort({}),
  }
}

export function disconnectAll(all: readonly Clients[]): void {
  for (const client of all.flatMap(clients => Object.values(clients) as unknown[]))
    if (client instanceof HttpClient || client instanceof RpcClient) client.disconnect()
}

function checkServerIdentity(_name: string, { subject }: PeerCertificate): Error | undefined {
  return subject.OU === API_SERVER_UNIT ? undefined : new Error('the server is not a manager')
}
