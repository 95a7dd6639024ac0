// Goal: a drill's manager calls no outside system and claims no floating address, even if a user
// enables these features again. A real recovery from the same backup uses all of them.
// Method: restore a backup into a manager with an in-memory disk and clients that record calls.
import { Registry } from 'prom-client'
import { seedMember } from 'raft-ts/storage'
import { MemoryFs } from 'raft-ts/testing'
import t, { type Test } from 'tap'
import { guardedClients, type OutboundClients } from '../../../manager/drill/clients.ts'
import { drillState } from '../../../manager/drill/state.ts'
import { Manager } from '../../../manager/manager.ts'
import { authorityOf } from '../../../manager/nodes/ca/authority.ts'
import { createRootCa } from '../../../manager/nodes/ca/root.ts'
import { createMemoryStore } from '../../../manager/state/store/memory-proposer.ts'
import { readRestorable, restoredState } from '../../../manager/cluster-backup/restore/state.ts'
import { encodeSnapshot } from '../../../manager/state/store/snapshot.ts'
import { make } from '../../../proto/codec.ts'
import { NodeRole, v1 } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { caller } from '../api/fixture.ts'
import { aDescription } from '../fake-agent.ts'
import { aNode, aService, settle } from '../world.ts'

const FLOATING = '192.0.2.50'
const SIGNER = { protocol: 'cfssl', url: 'https://ca.test/sign' }
const SHOP = { stack: 'shop' }

function recordingClients() {
  const calls = new Set<string>()
  const record = (name: string) => async (): Promise<never> => {
    calls.add(name)
    throw new StatusError('Unavailable', 'connection refused')
  }
  const clients = {
    signers: { post: record('sign'), reach: record('reach') },
    internet: {
      resolveHost: record('DNS'),
      resolveText: record('TXT'),
      request: request => record(new URL(request.url).host)(),
      probe: record('probe'),
    },
    alerts: { send: record('alert'), consoleAddress: '' },
    git: {
      heads: record('poll'),
      checkOut: record('checkout'),
      scanHostKeys: record('scan'),
      keyPair: record('key'),
    },
    save: record('backup'),
  } satisfies Required<OutboundClients>
  return { calls, clients }
}

async function productionBackup(clock: SimClock) {
  const random = seededRandom(1)
  const store = createMemoryStore({ clock, random, log: silentLog })
  const rootCa = await createRootCa({ clusterId: 'c', nowMs: clock.now(), random })
  const acme = { directoryUrl: 'https://acme.test/directory', dnsHook: 'dns' }
  const cluster = make(v1.Cluster, {
    id: 'c',
    logFormat: LOG_FORMAT,
    rootCa,
    spec: {
      externalCas: [{ ...SIGNER, rootPem: rootCa.certificatePem }],
      proxy: { acme, floatingAddress: FLOATING },
    },
    floating: { address: FLOATING, nodeId: 'old' },
    backup: { repository: '/backups', everyMs: 1_000 },
  })
  const url = 'https://git.test/acme/shop.git'
  const link = { annotations: { name: 'shop' }, url, branch: 'main', status: 'gitea' }
  const channel = { annotations: { name: 'beat' }, type: 'heartbeat', url: 'https://beat.test/' }
  await store.update(tx => {
    tx.create('cluster', cluster)
    tx.create('service', aService('web', { routes: [{ host: '*.example.com', path: '/' }] }))
    tx.create('service', aService('dns', { replicated: { replicas: 0 } }))
    tx.create('service', aService('dns-run', {}, { rollout: { hookOf: 'service-dns' } }))
    tx.create('link', make(v1.GitLink, { id: 'link', spec: link, secrets: { token: 'token' } }))
    tx.create('channel', make(v1.AlertChannel, { id: 'beat', spec: channel }))
  })
  return readRestorable(await encodeSnapshot(store.captureSnapshot()))
}

/** Starts the restored manager, and enables again what the restore has paused or removed. */
async function restored(t: Test, { drill }: { readonly drill: boolean }) {
  const [clock, random, fs] = [new SimClock(), seededRandom(2), new MemoryFs()]
  const saved = await productionBackup(clock)
  const nowMs = clock.now()
  const rootCa = await createRootCa({ clusterId: 'c', nowMs, random })
  const state = drill ? drillState(saved, rootCa, nowMs) : saved
  const self = { id: 1, address: 'new:2377', learner: false }
  const node = aNode('new', {
    spec: { role: NodeRole.MANAGER },
    manager: { raftId: self.id },
    description: { ...aDescription('new'), proxy: { running: true } },
  })
  const data = await restoredState(state, node, { id: 'r1', atMs: nowMs })
  await seedMember({ fs, dir: 'raft', self, index: saved.version, term: 1, removed: [], data })
  const { calls, clients } = recordingClients()
  const unavailable = (): never => {
    throw new StatusError('Unavailable', 'not part of this test')
  }
  const manager = await Manager.open({
    ...clients,
    clock,
    random,
    fs,
    dir: 'raft',
    log: silentLog,
    registry: new Registry(),
    nodeId: node.id,
    clusterId: 'c',
    raftId: self.id,
    address: self.address,
    bootstrap: false,
    dial: unavailable,
    ask: async () => unavailable(),
    disk: async () => unavailable(),
    isReachable: async () => true,
    onFatal: error => t.error(error),
  })
  const run = async (): Promise<void> => {
    for (let step = 0; step < 25; step++) {
      clock.advance(400)
      await settle()
    }
  }
  t.teardown(() => Promise.all([manager.stop(), run()]))
  await run()
  const { store } = manager
  const control = manager.handlers().Control
  await control.resumeGit(SHOP, caller)
  await store.update(tx => {
    const cluster = tx.cluster()
    const proxy = saved.cluster.spec?.proxy ?? null
    tx.update('cluster', { ...cluster, spec: cluster.spec && { ...cluster.spec, proxy } })
    const reports = [make(v1.GitReport, { commit: 'c1' })]
    tx.update('link', { ...tx.resolve('link', 'shop'), reports })
  })
  await control.testAlertChannel({ id: 'beat' }, caller)
  await run()
  const hasHookRun = state.tables.of('service').get('service-dns-run') !== undefined
  return { calls, control, hasHookRun, run, cluster: store.view(tx => tx.cluster()) }
}

t.test('a real recovery reaches the outside', async t => {
  const { calls, cluster, hasHookRun, run } = await restored(t, { drill: false })
  // The ACME account's key is generated in real time.
  for (let turn = 0; turn < 50 && !calls.has('acme.test'); turn++) await run()
  t.same([...calls].sort(), ['acme.test', 'alert', 'backup', 'checkout', 'git.test', 'poll'])
  t.equal(cluster.floating?.address, FLOATING)
  t.match(authorityOf(cluster).externalCas, [SIGNER])
  t.ok(hasHookRun)
})

t.test('a drill does not', async t => {
  const { calls, cluster, control, hasHookRun } = await restored(t, { drill: true })
  t.same([[...calls], cluster.floating, authorityOf(cluster).externalCas], [[], null, []])
  t.notOk(hasHookRun, "starting the hook's stack cannot resume a change to production's DNS")
  await t.rejects(control.syncGit({ ...SHOP, force: false }, caller), /--drill/)
  const update = make(v1.UpdateClusterRequest, {
    specVersion: cluster.meta?.specVersion ?? 0,
    spec: { annotations: { name: 'default' }, externalCas: [SIGNER] },
  })
  await t.rejects(control.updateCluster(update, caller), /--drill/)
})

t.test('every client method checks for a drill when it is called', async t => {
  const { calls, clients } = recordingClients()
  let isDrill = true
  const { save, ...others } = guardedClients(clients, () => isDrill)
  const methods = [save, ...Object.values(others).flatMap(client => Object.values(client ?? {}))]
  const callAll = () => methods.flatMap(call => (typeof call === 'function' ? call(SIGNER) : []))
  await Promise.all(callAll().map(result => t.rejects(result, /--drill/)))
  t.equal(calls.size, 0)
  isDrill = false
  await Promise.allSettled(callAll())
  t.equal(calls.size, 12)
})
