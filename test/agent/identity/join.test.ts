// Goal: a node joins with a valid token, never sends the token's secret to another cluster, and
// authenticates renewals with its current certificate.
// Method: run the CA service with real TLS on 127.0.0.1 and an in-memory store. A server from
// another cluster records the requests that it receives.
import t from 'tap'
import { JoinConnection } from '../../../agent/identity/join-connection.ts'
import { joinCluster } from '../../../agent/identity/join.ts'
import { createKey, trustOf, type Identity } from '../../../agent/identity/identity.ts'
import { certificateRequest } from '../../../proto/csr.ts'
import { renewIdentity } from '../../../agent/identity/renewal.ts'
import { addService, createRpcServer } from '../../../daemon/api/rpc/server.ts'
import { caHandlers } from '../../../manager/nodes/ca/server.ts'
import { joinTokens, newTokenSecret } from '../../../manager/nodes/ca/token.ts'
import { unary } from '../../../proto/call.ts'
import { make } from '../../../proto/codec.ts'
import { clientFor } from '../../../proto/grpc.ts'
import { NodeAvailability, NodeRole, v1 } from '../../../proto/index.ts'
import { formatToken, parseRoot, parseToken } from '../../../proto/join-token.ts'
import type { HandlersOf } from '../../../proto/service.ts'
import { clientCredentials } from '../../../proto/tls.ts'
import { silentLog } from '../../../runtime/log.ts'
import {
  clock,
  random,
  serve,
  testCluster,
  type TestCluster,
} from '../../daemon/api/rpc/fixture.ts'

const cluster = await testCluster()
const manager = await cluster.node('manager')
const handlersOf = (of: TestCluster): HandlersOf<'CA'> =>
  caHandlers({ store: of.store, clock, random, log: of.log, registry: of.registry })
const server = await serve(manager, grpcServer =>
  addService(grpcServer, 'CA', handlersOf(cluster), cluster.rpcOptions()),
)
t.teardown(() => server.stop())

const tokens = (): { worker: string; manager: string } =>
  joinTokens(cluster.store.view(tx => tx.cluster().rootCa ?? cluster.rootCa))
const join = (token: string, addresses = [server.address]) =>
  joinCluster({
    addresses,
    token,
    availability: NodeAvailability.ACTIVE,
    log: silentLog,
    timeoutMs: 3000,
  })

t.test('the token determines the role, and the node is added to the store', async t => {
  const { identity, address } = await join(tokens().worker)
  t.match(identity, { role: 'worker', clusterId: cluster.id })
  t.equal(address, server.address)
  const node = cluster.store.view(tx => tx.get('node', identity.nodeId))
  t.match(node, {
    role: NodeRole.WORKER,
    spec: { role: NodeRole.WORKER, availability: NodeAvailability.ACTIVE },
    certificateExpiresAtMs: identity.expiresAtMs,
    status: { address: '127.0.0.1' },
  })
  t.match((await join(tokens().manager)).identity, { role: 'manager' })
})

t.test('a host cannot join if it is too old, or as a manager that cannot read the log', async t => {
  const upgraded = await testCluster()
  const { nodeId } = await upgraded.node('manager')
  const { rootCa, store } = upgraded
  const secretOf = (token: string): string => parseToken(token).secret
  const { manager: managers, worker: workers } = joinTokens(rootCa)
  const csrPem = certificateRequest(await createKey())
  const joinWith = (token: string, keepsRestores = true) =>
    handlersOf(upgraded).issueCertificate(
      make(v1.IssueCertificateRequest, { csrPem, tokenSecret: secretOf(token), keepsRestores }),
      { nodeId: '', role: 'none', address: '127.0.0.1:1' },
    )
  for (const token of [managers, workers])
    await t.rejects(joinWith(token, false), /older release of Skein, but .* requires 0\.6\.0/)
  t.ok((await joinWith(managers)).nodeId, 'the join succeeds before the upgrade is finished')

  await store.update(tx => {
    for (const { id } of tx.list('node')) if (id !== nodeId) tx.delete('node', id)
    tx.update('cluster', { ...tx.cluster(), logFormat: 1, logRelease: '7.8.9' })
  })
  await t.rejects(joinWith(managers), {
    code: 'FailedPrecondition',
    message: /older release .*version 7\.8\.9.* join as a worker: skein swarm join-token worker/,
  })
  t.equal(
    store.view(tx => tx.list('node').length),
    1,
    'the rejected host is not added as a node',
  )
  t.ok((await joinWith(workers)).nodeId)
})

t.test('the secret of a token is never sent to another cluster', async t => {
  const other = await testCluster()
  const received: unknown[] = []
  const handlers = handlersOf(other)
  const impostor = await serve(await other.node('manager'), grpcServer =>
    addService(
      grpcServer,
      'CA',
      {
        ...handlers,
        issueCertificate(request, caller) {
          received.push(request)
          return handlers.issueCertificate(request, caller)
        },
      },
      other.rpcOptions(),
    ),
  )
  t.teardown(() => impostor.stop())
  await t.rejects(join(tokens().worker, [impostor.address]), {
    code: 'PermissionDenied',
    message: /does not belong to the cluster that issued this join token .* secret was not sent/,
  })
  t.same(received, [])
})

t.test(
  'does not send the secret to a server that presents the correct root CA but no certificate issued by it',
  async t => {
    const other = await testCluster()
    const received: unknown[] = []
    const impostor = await serve(await other.node('manager'), grpcServer =>
      addService(
        grpcServer,
        'CA',
        {
          getRootCertificate: async () => ({ certificatePem: cluster.rootCa.certificatePem }),
          async issueCertificate(request) {
            received.push(request)
            return {}
          },
        },
        other.rpcOptions(),
      ),
    )
    t.teardown(() => impostor.stop())
    await t.rejects(join(tokens().worker, [impostor.address]), { code: 'Unavailable' })
    t.same(received, [])
  },
)

/** Serves the cluster's CA with `identity`, and records the callers' addresses by method. */
async function recording(identity: Identity, rootPem = cluster.rootCa.certificatePem) {
  const handlers = handlersOf(cluster)
  const callers = { root: [] as string[], secret: [] as string[] }
  const recorded: HandlersOf<'CA'> = {
    async getRootCertificate(_request, { address }) {
      callers.root.push(address)
      return { certificatePem: rootPem }
    },
    issueCertificate(request, caller) {
      callers.secret.push(caller.address)
      return handlers.issueCertificate(request, caller)
    },
  }
  const served = await serve(identity, each =>
    addService(each, 'CA', recorded, cluster.rpcOptions()),
  )
  return { ...served, callers, stop: () => served.stop() }
}

t.test('a join needs only one connection', async t => {
  const { address, callers, stop } = await recording(manager)
  t.teardown(stop)
  t.match(await join(tokens().worker, [address]), { leader: address })
  t.equal(callers.root.length, 1)
  t.same(callers.secret, callers.root)
})

t.test('the secret is sent only to a valid manager of the root that the token names', async t => {
  const other = await testCluster()
  const bothRoots = `${cluster.rootCa.certificatePem}\n${other.rootCa.certificatePem}`
  const expired = { nowMs: clock.now() - 7_200_000, validityMs: 3_600_000 }
  const servers = {
    'a worker': await recording(await cluster.node('worker')),
    'an expired manager': await recording(await cluster.node('manager', expired)),
    'a server that appends its own root': await recording(await other.node('manager'), bothRoots),
  }
  for (const [who, { address, callers, stop }] of Object.entries(servers)) {
    t.teardown(stop)
    await t.rejects(join(tokens().worker, [address]), { code: 'Unavailable' }, who)
    t.same(callers.secret, [], who)
  }
})

t.test('a connection that replaces the verified one is verified too', async t => {
  const other = await testCluster()
  const { address, callers, credentials, stop } = await recording(manager)
  t.teardown(stop)
  const connection = new JoinConnection(address, 3_000)
  t.teardown(() => connection.close())
  const { certificatePem } = await connection.unverified.getRootCertificate({})
  const verified = connection.verified(parseRoot(certificatePem))
  credentials.replace(await other.node('manager'))
  stop()
  const successor = createRpcServer()
  addService(successor, 'CA', handlersOf(other), other.rpcOptions())
  await new Promise(resolve => successor.bindAsync(address, credentials, resolve))
  t.teardown(() => successor.forceShutdown())
  for (const _ of [1, 2]) await t.rejects(verified.getRootCertificate({}))
  t.equal(callers.root.length, 1)
})

t.test('a node that joins through a follower is told where the leader is', async t => {
  const own = await testCluster()
  const { nodeId } = await own.node('manager')
  await own.store.update(tx => {
    const node = tx.get('node', nodeId)
    const leading = make(v1.ManagerStatus, { leader: true, address: '10.0.0.1:2377' })
    if (node) tx.update('node', { ...node, manager: leading })
  })
  const request = make(v1.IssueCertificateRequest, {
    keepsRestores: true,
    csrPem: certificateRequest(await createKey()),
    tokenSecret: own.rootCa.workerSecret,
  })
  const caller = { nodeId: '', role: 'none', address: '127.0.0.1:1' } as const
  const { issueCertificate } = handlersOf(own)
  t.equal((await issueCertificate(request, caller)).leaderAddress, undefined)
  const forwarded = await issueCertificate(request, { ...caller, forwardedFrom: 'follower' })
  t.equal(forwarded.leaderAddress, '10.0.0.1:2377')
})

t.test('rejects a rotated token with a remedy, and rate-limits attempts', async t => {
  const forged = formatToken({ digest: cluster.rootCa.digest, secret: newTokenSecret(random) })
  const refusal = {
    code: 'PermissionDenied',
    message: /join token was rejected: it has been rotated.*skein swarm join-token worker/,
  }
  const { address } = server
  const client = clientFor(
    v1.CA,
    v1,
    address,
    clientCredentials(() => ({ rootPems: [cluster.rootCa.certificatePem] })),
  )
  t.teardown(() => client.close())
  await t.rejects(join(forged), refusal)
  const csrPem = certificateRequest(await createKey())
  for (let i = 0; i < 9; i += 1) {
    const request = { csrPem, tokenSecret: newTokenSecret(random) }
    await t.rejects(unary(client, client.issueCertificate, request), refusal)
  }
  await t.rejects(join(tokens().worker), {
    code: 'ResourceExhausted',
    message: /too many invalid join tokens from 127.0.0.1; try again in/,
  })
  t.notMatch(JSON.stringify(cluster.log.lines), forged.split('-').at(-1))
})

t.test('tries addresses in order and lists them in the error if no manager responds', async t => {
  await t.rejects(join(tokens().worker, ['127.0.0.1:1', '127.0.0.1:2']), {
    code: 'Unavailable',
    message:
      'cannot reach a manager (127.0.0.1:1: connection refused; 127.0.0.1:2: connection refused)',
  })
  await t.rejects(join('hello'), { code: 'InvalidArgument', message: /invalid join token/ })
})

t.test(
  'renewal issues a certificate with a new key and the role from the current spec',
  async t => {
    const worker = await cluster.node('worker')
    const promote = (identity: Identity, role: NodeRole): Promise<void> =>
      cluster.store.update(tx => {
        const node = tx.get('node', identity.nodeId)
        if (node?.spec) tx.update('node', { ...node, spec: { ...node.spec, role } }, { spec: true })
      })
    t.match(await renewIdentity(worker, [server.address], 0), {
      role: 'worker',
      nodeId: worker.nodeId,
    })
    await promote(worker, NodeRole.MANAGER)
    const promoted = await renewIdentity(worker, ['127.0.0.1:1', server.address], 0, 3000)
    t.match(promoted, { role: 'manager', nodeId: worker.nodeId })
    t.not(promoted.keyPem, worker.keyPem)
    t.match(
      cluster.store.view(tx => tx.get('node', worker.nodeId)),
      {
        role: NodeRole.MANAGER,
        certificateExpiresAtMs: promoted.expiresAtMs,
      },
    )
  },
)

t.test('does not issue certificates to unknown clients or removed nodes', async t => {
  const client = clientFor(
    v1.CA,
    v1,
    server.address,
    clientCredentials(() => ({ rootPems: [cluster.rootCa.certificatePem] })),
  )
  t.teardown(() => client.close())
  const csrPem = certificateRequest(await createKey())
  await t.rejects(unary(client, client.issueCertificate, { csrPem }), {
    code: 'Unauthenticated',
    message: /neither a join token nor a certificate/,
  })
  const gone = await cluster.node('worker')
  await cluster.store.update(tx => tx.delete('node', gone.nodeId))
  await t.rejects(renewIdentity(gone, [server.address], 0), {
    code: 'PermissionDenied',
    message: /was removed from the cluster/,
  })
  const damaged = clientFor(
    v1.CA,
    v1,
    server.address,
    clientCredentials(() => trustOf(manager)),
  )
  t.teardown(() => damaged.close())
  await t.rejects(unary(damaged, damaged.issueCertificate, { csrPem: 'hello' }), {
    code: 'InvalidArgument',
  })
})
