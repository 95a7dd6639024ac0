// grpc-js has no public API to change a channel's certificates or to secure a socket that the
// caller provides. This module implements both through the connector that a credentials object
// creates for each address.
import { CallCredentials, ChannelCredentials } from '@grpc/grpc-js'
import { isIP, type Socket } from 'node:net'

type Connector = ReturnType<ChannelCredentials['_createSecureConnector']>
type ConnectorArguments = Parameters<ChannelCredentials['_createSecureConnector']>

/** Secures each new connection with the credentials that are current at that time. */
export class LiveCredentials extends ChannelCredentials {
  readonly #serverName: string
  readonly #current: () => ChannelCredentials
  readonly #onSecured: ((socket: Socket) => void) | undefined

  /**
   * Creates the credentials.
   * @param serverName the name to send in the TLS handshake instead of the server's address
   * @param current called once for each handshake
   * @param onSecured called with the socket of each completed handshake
   */
  constructor(
    serverName: string,
    current: () => ChannelCredentials,
    onSecured?: (socket: Socket) => void,
  ) {
    super()
    this.#serverName = serverName
    this.#current = current
    this.#onSecured = onSecured
  }

  override _isSecure(): boolean {
    return true
  }

  override _equals(other: ChannelCredentials): boolean {
    return other === this
  }

  override _createSecureConnector(
    target: ConnectorArguments[0],
    options: ConnectorArguments[1],
    callCredentials?: CallCredentials,
  ): Connector {
    const named = { ...options, 'grpc.ssl_target_name_override': this.#serverName }
    return {
      connect: async socket => {
        const connector = this.#current()._createSecureConnector(target, named, callCredentials)
        const secured = await connector.connect(socket)
        this.#onSecured?.(secured.socket)
        return secured
      },
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => callCredentials ?? CallCredentials.createEmpty(),
      destroy() {},
    }
  }
}

/** The options that a connector of TLS credentials passes to `tls.connect`. */
export function tlsOptionsOf(connector: Connector): { servername?: string } {
  return (connector as unknown as { connectionOptions: { servername?: string } }).connectionOptions
}

/**
 * Changes TLS credentials so that they send no server name to an IP address. grpc-js sends the
 * address as the name, which RFC 6066 forbids and Node.js rejects. The certificate is
 * still verified against the address.
 */
export function omitAddressAsServerName(credentials: ChannelCredentials): void {
  const create = credentials._createSecureConnector.bind(credentials)
  credentials._createSecureConnector = (...args: ConnectorArguments): Connector => {
    const connector = create(...args)
    const options = tlsOptionsOf(connector)
    if (isIP(options.servername ?? '') !== 0) delete options.servername
    return connector
  }
}

/** Performs the handshake for `credentials` on a socket that is connected to `address`. */
export function handshake(
  credentials: ChannelCredentials,
  address: string,
  socket: Socket,
): Promise<{ readonly socket: Socket; readonly secure: boolean }> {
  return credentials._createSecureConnector({ scheme: 'dns', path: address }, {}).connect(socket)
}
