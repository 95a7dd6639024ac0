// Connects to a remote manager through its HTTPS API. The manager is always verified before the
// token is sent, either against the CA stored by `skein login` or against the digest of the
// cluster's root certificate that the token contains.
import type { OutgoingHttpHeaders } from 'node:http'
import { request } from 'node:https'
import { isIP } from 'node:net'
import { createSecureContext } from 'node:tls'
import * as grpc from '@grpc/grpc-js'
import { MANAGER_NAME } from '../proto/certificate.ts'
import { rootDigest } from '../proto/join-token.ts'
import { parseUserToken } from '../proto/user-token.ts'
import { splitAddress } from '../runtime/address.ts'
import { httpsAddress } from './contexts/address.ts'
import type { SendRequest } from './docker-api.ts'
import { withDockerProxy } from './docker-proxy.ts'
import { Failure, usage } from './failure.ts'
import { type ServerTrust, presentedChain, tlsOptions } from './server-trust.ts'

/** The settings for connecting to a daemon. */
export interface DaemonEndpoint {
  /** The gRPC target address. */
  readonly target: string
  readonly credentials: grpc.ChannelCredentials
  /** Additional gRPC channel options. */
  readonly options?: grpc.ChannelOptions
  /** Sends a request to the Docker API. */
  readonly send: SendRequest
  /** Address of the Docker API, in DOCKER_HOST format. */
  readonly dockerHost: string
  /** Runs `work` with a DOCKER_HOST value that `docker` can use without credentials. */
  readonly withDockerHost: <T>(work: (dockerHost: string) => Promise<T>) => Promise<T>
  /** Releases the transport, if it holds any resources. */
  readonly close?: () => void
}

export interface RemoteAccess {
  readonly token: string
  /** By default, only the cluster that issued the token is trusted. */
  readonly trust?: ServerTrust | undefined
}

/**
 * Verifies a remote manager and returns the settings for connecting to it.
 * @param host an address such as `https://manager:2443`
 * @throws Failure if the token is missing, or the manager is unreachable or not trusted
 */
export async function remote(
  host: string,
  { token, trust: stored }: RemoteAccess,
  signal: AbortSignal,
): Promise<DaemonEndpoint> {
  const address = httpsAddress(host)
  const { trust, peer } = stored
    ? await requireTrusted(address, stored, signal)
    : await trustOfToken(address, token, signal)
  const authorization = `Bearer ${token.trim()}`
  const tls = tlsOptions(address, trust)
  const { checkServerIdentity, ...roots } = tls
  const channel = grpc.ChannelCredentials.createFromSecureContext(createSecureContext(roots), {
    checkServerIdentity,
  })
  const call = grpc.CallCredentials.createFromMetadataGenerator((_options, done) => {
    const metadata = new grpc.Metadata()
    metadata.set('authorization', authorization)
    done(null, metadata)
  })
  const send: SendRequest = options => {
    const headers = { ...(options.headers as OutgoingHttpHeaders), authorization }
    return request({ ...options, ...splitAddress(address), headers, ...tls })
  }
  return {
    // gRPC never cancels an attempt to connect. If it resolved the name itself, the address of a
    // lost manager would keep the process alive for two minutes after the command has finished.
    target: peer,
    credentials: channel.compose(call),
    options: channelOptions(address),
    send,
    withDockerHost: work => withDockerProxy(send, work),
    dockerHost: `tcp://${address}`,
  }
}

function channelOptions(address: string): grpc.ChannelOptions {
  const { host } = splitAddress(address)
  // TLS does not allow an IP address as the server name (SNI). The certificate check does not
  // depend on that name.
  if (isIP(host)) return { 'grpc.ssl_target_name_override': MANAGER_NAME }
  return {
    'grpc.ssl_target_name_override': host,
    'grpc.default_authority': address,
    // The test connection was direct, and a name in no_proxy would not match the resolved address.
    'grpc.enable_http_proxy': 0,
  }
}

interface VerifiedManager {
  readonly trust: ServerTrust
  /** The `ip:port` at which the manager responded. */
  readonly peer: string
}

/** Makes one test connection, because its error is more informative than the gRPC error. */
async function requireTrusted(
  address: string,
  trust: ServerTrust,
  signal: AbortSignal,
): Promise<VerifiedManager> {
  const { rejection, peer } = await presentedChain(address, trust, signal)
  if (rejection === undefined) return { trust, peer }
  throw new Failure(`the certificate of ${address} is not the one that you trusted at login`, {
    why: [rejection, "the cluster's CA may have been rotated, or this may be a different server"],
    next: [`if you expected this change, log in again: skein login https://${address}`],
  })
}

/** Finds the root certificate that matches the token's digest in the manager's chain. */
async function trustOfToken(
  address: string,
  token: string,
  signal: AbortSignal,
): Promise<VerifiedManager> {
  const { digest = '' } = parseUserToken(token) ?? {}
  if (digest === '')
    throw usage(
      'connecting to a remote manager requires a login, or a valid API token in SKEIN_TOKEN',
      `log in: skein login https://${address}`,
      'or create a token on the manager: skein token create --role operator NAME',
    )
  const { chain, peer } = await presentedChain(address, { verify: 'hostname' }, signal)
  const ca = chain.map(String).find(pem => rootDigest(pem) === digest)
  if (ca !== undefined) return { trust: { verify: 'cluster', ca }, peer }
  throw new Failure(`cannot connect to a manager of the token's cluster at ${address}`, {
    why: ["the server certificate was not issued by the CA of the token's cluster"],
    next: [
      `if the CA was rotated or the managers use a custom certificate, unset SKEIN_TOKEN and run: skein login --token-stdin https://${address}`,
    ],
  })
}
