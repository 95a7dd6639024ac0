// Goal: a cluster that was shut down for longer than its certificate lifetime recovers
// automatically, including its workers. An outdated copy of a node's identity is rejected.
// Method: stop three managers and a worker on 127.0.0.1, replace their certificates with expired
// ones, and restart them.
import t from 'tap'
import { sign } from 'node:crypto'
import { join } from 'node:path'
import { certificateRequest } from '../../proto/csr.ts'
import {
  createKey,
  identityFrom,
  loadIdentity,
  saveIdentity,
  type Identity,
} from '../../agent/identity/identity.ts'
import { renewIdentity } from '../../agent/identity/renewal.ts'
import type { DaemonConfig } from '../../daemon/options.ts'
import { controlOf } from '../../daemon/api/local/local.ts'
import type { SkeinNode } from '../../daemon/node/node.ts'
import { issueCertificate } from '../../manager/nodes/ca/issue.ts'
import { unary } from '../../proto/call.ts'
import { clientFor } from '../../proto/grpc.ts'
import { v1, type RootCa } from '../../proto/index.ts'
import { clientCredentials } from '../../proto/tls.ts'
import { systemFs } from '../../runtime/fs.ts'
import { systemRandom } from '../../runtime/random.ts'
import { aDaemon, clock, startFirstManager, startJoinedNode, leads, until } from './node-fixture.ts'

const DAY_MS = 86_400_000
const LOCAL = { nodeId: '', role: 'local', address: 'local' } as const

const { manager: m1, address, config: c1 } = await startFirstManager(t)
const tokens = await controlOf(m1).getJoinTokens({}, LOCAL)
const m2 = await startJoinedNode(t, address, tokens.manager ?? '')
const m3 = await startJoinedNode(t, address, tokens.manager ?? '')
const worker = await startJoinedNode(t, address, tokens.worker ?? '')
const configs: readonly DaemonConfig[] = [c1, m2.config, m3.config, worker.config]
const nodes = [m1, m2.node, m3.node, worker.node]
const storeOf = (node: SkeinNode) => node.membership?.managing?.manager.store

async function expired(identity: Identity, root: RootCa): Promise<Identity> {
  const keyPem = await createKey()
  const { certificatePem } = await issueCertificate(root, {
    ...identity,
    csrPem: certificateRequest(keyPem),
    nowMs: clock.now() - 365 * DAY_MS,
    random: systemRandom,
  })
  return identityFrom({ keyPem, certificatePem, rootPems: identity.rootPems })
}

const identityDir = ({ dataDir }: DaemonConfig): string => join(dataDir, 'identity')

t.test(
  'the cluster recovers after a year of downtime in which all certificates expired',
  async t => {
    await until(
      () =>
        storeOf(m1)
          ?.view(tx => tx.list('node'))
          .filter(({ manager }) => manager?.learner === false).length === 3,
      'three managers',
    )
    const root = storeOf(m1)?.view(tx => tx.cluster()).rootCa
    if (!root) throw new Error('no root')
    const old = await Promise.all(
      nodes.map(async node => {
        const identity = node.membership?.identity
        if (!identity) throw new Error('no identity')
        return expired(identity, root)
      }),
    )
    await storeOf(m1)?.update(tx => {
      for (const { nodeId, expiresAtMs } of old) {
        const node = tx.get('node', nodeId)
        if (node) tx.update('node', { ...node, certificateExpiresAtMs: expiresAtMs })
      }
    })
    for (const node of nodes.toReversed()) await node.stop()
    for (const [i, config] of configs.entries())
      await saveIdentity(systemFs, identityDir(config), old[i] as Identity)

    const again = configs.map(config => aDaemon(t, config))
    for (const { node } of again) await node.start()
    await until(() => again.some(({ node }) => leads(node)()), 'a leader')
    for (const { node } of again) {
      await until(() => node.membership?.working?.agent.status().connected === true, 'a session')
      t.ok((node.membership?.identity.expiresAtMs ?? 0) > clock.now())
    }
    for (const { log } of again)
      t.notMatch(
        JSON.stringify(log.lines),
        'leave --force',
        'no log line advises a node to discard its state',
      )

    const [copy] = old.slice(3)
    const now = await loadIdentity(systemFs, identityDir(worker.config))
    t.not(now?.certificatePem, copy?.certificatePem)
    await t.rejects(renewIdentity(copy as Identity, [address], clock.now()), {
      code: 'PermissionDenied',
      message: /has been issued a newer certificate than the one presented/,
    })

    const leader = again.find(({ node }) => leads(node)())?.node
    const lost = await expired(copy as Identity, root)
    await (leader && storeOf(leader))?.update(tx => {
      const node = tx.resolve('node', lost.nodeId)
      tx.update('node', { ...node, certificateExpiresAtMs: lost.expiresAtMs })
    })
    await renewIdentity(lost, [address], clock.now())
    const repeated = await renewIdentity(lost, [address], clock.now())
    t.ok(repeated.expiresAtMs > clock.now(), 'a node can retry if the renewal response was lost')
    await t.rejects(renewIdentity({ ...lost }, [address], clock.now()), {
      code: 'PermissionDenied',
    })

    const stranger = clientFor(
      v1.CA,
      v1,
      address,
      clientCredentials(() => ({ rootPems: copy?.rootPems ?? [] })),
    )
    t.teardown(() => stranger.close())
    const keyPem = await createKey()
    const csrPem = certificateRequest(keyPem)
    const request = {
      csrPem,
      expiredCertificatePem: copy?.certificatePem,
      expiredSignature: sign('sha256', Buffer.from(csrPem), keyPem),
    }
    await t.rejects(
      unary(stranger, stranger.issueCertificate, request),
      { code: 'Unauthenticated' },
      'a certificate without its private key is rejected',
    )
  },
)
