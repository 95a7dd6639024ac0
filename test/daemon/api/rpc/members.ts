// Managers behind a leader proxy, over real TLS, whose leadership a test moves manually.
import t from 'tap'
import { Registry } from 'prom-client'
import { trustOf, type Identity } from '../../../../agent/identity/identity.ts'
import { LeaderProxy, type LeaderView } from '../../../../daemon/api/rpc/leader-proxy.ts'
import { addService } from '../../../../daemon/api/rpc/server.ts'
import { unary } from '../../../../proto/call.ts'
import { clientFor } from '../../../../proto/grpc.ts'
import { v1 } from '../../../../proto/index.ts'
import type { Caller, HandlersOf } from '../../../../proto/service.ts'
import { clientCredentials } from '../../../../proto/tls.ts'
import { silentLog } from '../../../../runtime/log.ts'
import { clock, serve, testCluster } from './fixture.ts'

export const cluster = await testCluster()

export class HandMoved implements LeaderView {
  leads = false
  address: string | undefined
  readonly #listeners = new Set<() => void>()
  isLeader = (): boolean => this.leads
  leaderAddress = (): string | undefined => this.address
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }
  move(leads: boolean, address?: string): void {
    this.leads = leads
    this.address = address
    for (const listener of this.#listeners) listener()
  }
}

type CA = HandlersOf<'CA'>
interface Member {
  readonly handlers: CA
  readonly identity: Identity
  readonly leadership: HandMoved
  readonly address: string
  readonly calls: Caller[]
  handle: (caller: Caller) => Promise<object>
  stop(): void
}

/** The metrics registry that all members share. */
export const registry = new Registry()

export async function member(waitMs = 2_000, limits = {}): Promise<Member> {
  const identity = await cluster.node('manager')
  const leadership = new HandMoved()
  const credentials = clientCredentials(() => trustOf(identity))
  const proxy = new LeaderProxy({
    registry,
    leadership,
    credentials,
    clock,
    log: silentLog,
    waitMs,
    ...limits,
  })
  const calls: Caller[] = []
  const self = { identity, leadership, calls, handle: async () => ({ nodeId: identity.nodeId }) }
  const answer = (_request: unknown, caller: Caller): Promise<object> => {
    calls.push(caller)
    return (self as unknown as Member).handle(caller)
  }
  const ca: CA = { getRootCertificate: answer, issueCertificate: answer }
  const options = { ...cluster.rpcOptions(), leaderAddress: () => leadership.leaderAddress() }
  const handlers = proxy.wrap('CA', ca)
  const server = await serve(identity, grpcServer =>
    addService(grpcServer, 'CA', handlers, options),
  )
  t.teardown(() => {
    proxy.close()
    server.stop()
  })
  return Object.assign(self, { handlers, address: server.address, stop: () => server.stop() })
}

export function call(to: Member, method: 'issue' | 'root', as?: Identity) {
  const client = clientFor(
    v1.CA,
    v1,
    to.address,
    clientCredentials(() => (as ? trustOf(as) : { rootPems: [cluster.rootCa.certificatePem] })),
  )
  const calling: Promise<{ readonly certificatePem: string }> =
    method === 'issue'
      ? unary(client, client.issueCertificate, {})
      : unary(client, client.getRootCertificate, {})
  return calling.finally(() => client.close())
}
