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
  t.equal(names.length, 32)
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
