// Goal: a route accepts only a usable certificate, and its secrets are kept while it needs them.
// Method: deploy real certificates with the CLI against the control API.
import t from 'tap'
import {
  createSiteAuthority,
  issueSiteCertificate,
} from '../../../../manager/certificates/site-authority.ts'
import { inUse } from '../../../../manager/workloads/stack/lifecycle/leaving.ts'
import { systemRandom as random } from '../../../../runtime/random.ts'
import { composeText } from '../../../../services/compose/write/compose-text.ts'
import { routed, routedCluster } from './routed-cluster.ts'
import { redact } from '../../../../services/kinds/redact.ts'

const YEAR_MS = 365 * 86_400_000

async function certificateFor(host: string, nowMs: number) {
  const authority = await createSiteAuthority('c1', null, { nowMs, random })
  return issueSiteCertificate(authority, host, { nowMs, random })
}

t.test('certificates of a service', async t => {
  const { create, update, errorOf, files, clock } = await routedCluster(t)
  const { chainPem, keyPem } = await certificateFor('*.x.example', clock.now())
  for (const [name, text] of Object.entries({
    chain: chainPem,
    key: keyPem,
    both: chainPem + keyPem,
  })) {
    files.set(`/${name}`, text)
    await errorOf(`secret create ${name} /${name}`)
  }
  const pair = 'certificate=chain,certificate=key'
  t.match(await create('a', '--route a.x.example,certificate=none'), /secret none not found/)
  t.match(await create('a', '--route a.x.example,certificate=chain'), /secret chain: .*key/)
  t.match(
    await create('a', `--route a.x.example,${pair} --route x.example,${pair}`),
    /not valid for x.example/,
  )
  t.equal(await create('a', `--route a.x.example,${pair} --route b.x.example,${pair}`), '')
  for (const option of ['tls=cluster', 'certificate=both'])
    t.match(
      await create('b', `--route a.x.example/b,${option}`),
      /service a uses the certificate in secret chain and key/,
    )
  t.equal(await create('b', '--route a.x.example/b'), '')
  t.match(await errorOf('secret rm key'), /in use by route a.x.example of service a/)

  clock.advance(5 * YEAR_MS)
  t.equal(await update('a', '--replicas 2'), '', 'an expired certificate does not block scaling')
  t.match(await update('a', `--route-add c.x.example,${pair}`), /expired/)
  t.equal(await update('a', '--route-rm a.x.example --route-rm b.x.example'), '')
  t.equal(await errorOf('secret rm key'), '')
})

t.test("a stack's certificate is versioned and exported", async t => {
  const { deploy, errorOf, files, clock, store } = await routedCluster(t)
  const service = () => store.view(tx => tx.resolve('service', 'shop_web'))
  const deployNew = async (): Promise<string> => {
    const { chainPem, keyPem } = await certificateFor('x.example', clock.now())
    files.set('/tls.pem', chainPem + keyPem)
    const web = routed({ host: 'x.example', certificate: 'tls' })
    t.equal(await deploy({ web }, { secrets: { tls: { file: '/tls.pem' } } }), '')
    return service().spec?.routes[0]?.certificate[0]?.secretId ?? ''
  }
  const ids = [await deployNew(), await deployNew()]
  t.not(ids[0], ids[1])
  t.ok(store.view(tx => ids.every(id => inUse(tx).has(id))))

  const before = service()
  const objects = store.view(tx => ({
    networks: tx.list('network'),
    secrets: tx.list('secret').map(secret => redact('secret', secret)),
    configs: [],
    leaving: new Set(ids.slice(0, 1)),
  }))
  files.set('/export.yml', composeText('shop', [before], objects))
  t.equal(await errorOf('deploy -d /export.yml'), '')
  t.equal(service(), before)
  t.equal(await errorOf('stack rollback -d --to 1 shop'), '')
  t.equal(service().spec?.routes[0]?.certificate[0]?.secretId, ids[0])
})
