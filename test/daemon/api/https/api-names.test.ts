// Goal: no label on a credential can keep the managers from issuing their HTTPS certificate.
// Method: store credentials with valid and invalid names, and issue a certificate for the result.
import { X509Certificate } from 'node:crypto'
import t from 'tap'
import { createKey } from '../../../../agent/identity/identity.ts'
import { credentialApiNames } from '../../../../manager/access/api-names.ts'
import { issueHttpsCertificate } from '../../../../manager/access/certificate.ts'
import { API_NAME_LABEL } from '../../../../proto/certificate.ts'
import { make } from '../../../../proto/codec.ts'
import { certificateRequest } from '../../../../proto/csr.ts'
import { CredentialKind, v1 } from '../../../../proto/index.ts'
import { systemRandom as random } from '../../../../runtime/random.ts'
import { bench } from '../../../manager/api/fixture.ts'
import { aConfig, aDaemon, init } from '../../node-fixture.ts'

t.test('lists a bounded number of valid names, oldest first', async t => {
  const { node } = aDaemon(t, await aConfig(t))
  await node.start()
  await node.init(init())
  const store = node.membership?.managing?.manager.store
  if (!store) throw new Error('the node is not a manager')
  const add = (names: readonly string[], kind: CredentialKind): Promise<void> =>
    store.update(tx => {
      for (const name of names) {
        const spec = { kind, annotations: { name: 'ann', labels: { [API_NAME_LABEL]: name } } }
        tx.create(
          'credential',
          make(v1.Credential, { id: `c${tx.list('credential').length}`, spec }),
        )
      }
    })
  const valid = ['prod.example.com', '203.0.113.5', '2001:db8::1', '::']
  const invalid = ['', '*.example.com', '1.2.3', 'a b', ':::', 'fe80::1%eth0', 'x'.repeat(300)]
  await add([...invalid, ...valid], CredentialKind.CERTIFICATE)
  await add(['token.example.com'], CredentialKind.TOKEN)
  t.same(store.view(credentialApiNames).toSorted(), valid.toSorted())
  await add(
    Array.from({ length: 40 }, (_, at) => `a${at}`),
    CredentialKind.CERTIFICATE,
  )
  const names = store.view(credentialApiNames)
  t.equal(names.length, 34)
  const nowMs = Date.now()
  const request = {
    id: 'm1',
    csrPem: certificateRequest(await createKey()),
    names,
    expiresAtMs: nowMs + 60_000,
  }
  const cluster = store.view(tx => tx.cluster())
  const leaf = new X509Certificate(await issueHttpsCertificate({ random, nowMs }, cluster, request))
  t.ok(leaf.checkHost('prod.example.com'))
  for (const address of valid.slice(1)) t.ok(leaf.checkIP(address), address)
})

for (const login of ['password', 'single sign-on'])
  t.test(`a user with a ${login} login cannot use up the names of others`, async t => {
    const { store } = await bench()
    let count = 0
    const add = (user: string, name: string): Promise<void> =>
      store.update(tx => {
        const id = `c${1_000 + count++}`
        const [userId, parentId] = login === 'password' ? [user, ''] : ['', `session-${id}`]
        const session = { kind: CredentialKind.SESSION, annotations: { name: user } }
        if (parentId) tx.create('credential', make(v1.Credential, { id: parentId, spec: session }))
        const annotations = { name: id, labels: { [API_NAME_LABEL]: name } }
        const spec = { kind: CredentialKind.CERTIFICATE, userId, annotations }
        tx.create('credential', make(v1.Credential, { id, parentId, spec }))
      })
    for (let at = 0; at < 100; at++) await add('ann', `ann${at}`)
    const before = store.view(credentialApiNames)
    for (const name of ['ann0', 'prod', 'prod', 'ann99']) await add('bob', name)
    t.same(store.view(credentialApiNames), [...before, 'prod', 'ann99'])
    for (let at = 0; at < 100; at++) await add(`user${at}`, `host${at}`)
    t.equal(store.view(credentialApiNames).length, 96)
  })
