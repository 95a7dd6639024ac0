// Goal: proxy settings are validated and survive other cluster updates. Users see and renew only
// the certificates of their own stacks' routes, and no response contains a private key.
// Method: call an in-memory manager as root and with tokens.
import t, { type Test } from 'tap'
import { createRoot } from '../../../manager/nodes/ca/root.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import { CertificateIssuer, type ListCertificatesResponse, v1 } from '../../../proto/index.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { readObject } from '../../../services/docker/fields.ts'
import { readClusterFields } from '../../../services/docker/swarm/cluster.ts'
import { ROOT, startHttpsApi } from '../../daemon/api/https/fixture.ts'
import { aSpec } from './fixture.ts'

type Settings = InitOf<typeof v1.ProxySettings>
const ACME = { directoryUrl: 'https://acme.test/directory', email: 'ops@example.com' }
const KEY = 'THE PRIVATE KEY'

async function setUp(t: Test) {
  const api = await startHttpsApi(t)
  const cluster = () => api.store.view(tx => tx.cluster())
  const update = (changes: object) => {
    const { meta, spec } = cluster()
    const request = { specVersion: meta?.specVersion ?? 0, spec: { ...spec, ...changes } }
    return api.control.updateCluster(make(v1.UpdateClusterRequest, request), ROOT)
  }
  const create = (name: string, init: object) =>
    api.control.createService(
      make(v1.CreateServiceRequest, { spec: aSpec(name, init) as never }),
      ROOT,
    )
  return { ...api, cluster, update, create, set: (proxy: Settings) => update({ proxy }) }
}

t.test('settings are normalized, and kept by clients that omit them', async t => {
  const { set, update, cluster } = await setUp(t)
  const root = await createRoot({ clusterId: 'ca', nowMs: 0, random: seededRandom(1) })
  const acme = { ...ACME, rootPem: `${root.keyPem}\n${root.certificatePem}` }
  await set({
    consoleHost: ' Skein.Example.COM. ',
    trustedProxies: ['10.0.0.1', '10.0.0.1/32'],
    acme,
  })
  const { spec } = cluster()
  t.equal(spec?.proxy?.consoleHost, 'skein.example.com')
  t.strictSame(spec?.proxy?.trustedProxies, ['10.0.0.1/32'])
  t.equal(spec?.proxy?.acme?.rootPem.trim(), root.certificatePem, 'the key is not stored')
  await update({ proxy: null, taskHistoryLimit: 9 })
  await update(readObject({}, '', fields => readClusterFields(fields, spec!)).spec)
  t.strictSame(cluster().spec?.proxy, spec?.proxy)
})

t.test('invalid settings are rejected with the cause', async t => {
  const { set, create } = await setUp(t)
  await create('web', { endpoint: { ports: [{ target: 80, published: 8443 }] } })
  const cases: readonly [Settings, RegExp][] = [
    [{ httpsPort: 8443 }, /port 8443 is published by service web/],
    [{ httpPort: 443 }, /must be different/],
    [{ httpPort: 70_000 }, /at most 65535/],
    [{ constraints: ['edge'] }, /constraints/],
    [{ trustedProxies: ['10.0.0.0/8\n'.repeat(2)] }, /trusted proxies/],
    [{ idleTimeoutMs: 5 }, /between 1s and 576h/],
    [{ floatingAddress: '192.168.1.5/24' }, /without a prefix length/],
    [{ floatingAddress: '224.0.0.1' }, /unicast/],
    [{ consoleHost: '*.example.com' }, /console host/],
    [{ consoleHost: '10.0.0.1' }, /use a host name/],
    [{ acme: { ...ACME, directoryUrl: 'http://acme.test' } }, /https:/],
    [{ acme: { ...ACME, directoryUrl: 'https://a:b@acme.test' } }, /password/],
    [{ acme: { ...ACME, email: 'a@b.com,c@d.com' } }, /not a valid address/],
    [{ acme: { ...ACME, eabKeyId: 'id' } }, /requires both/],
    [{ acme: { ...ACME, eabKeyId: 'id', eabSecret: 'eab' } }, /secret eab not found/],
    [{ acme: { ...ACME, dnsDomains: ['example.com'] } }, /--dns-hook/],
    [{ acme: { ...ACME, dnsHook: 'web' } }, /web is not a job/],
  ]
  for (const [settings, message] of cases) await t.rejects(set(settings), { message })
})

t.test('a role is limited to the host names that its stacks route', async t => {
  const { create, store, call, control, roleOf, tokenOf, set } = await setUp(t)
  await set({ acme: ACME })
  for (const stack of ['shop', 'crm']) {
    const annotations = { name: `${stack}_web`, labels: { [STACK_LABEL]: stack } }
    const hosts = [`${stack}.example.com`, `new.${stack}.example.com`]
    await create('', { annotations, routes: hosts.map(host => ({ host, port: 80 })) })
  }
  await store.update(tx => {
    for (const name of ['shop', 'crm', 'old']) {
      const state = { issuer: CertificateIssuer.ISSUER_ACME, renewAtMs: 9e12, nextAttemptMs: 9e12 }
      const keys = { fingerprint: 'ab', keyPem: KEY, order: { keyPem: KEY } }
      tx.create(
        'certificate',
        make(v1.SiteCertificate, { id: `${name}.example.com`, ...state, ...keys }),
      )
    }
    const { acmeAccount, siteAuthority } = make(v1.Cluster, {
      acmeAccount: { keyPem: KEY },
      siteAuthority: { keyPem: KEY, fallback: { keyPem: KEY } },
    })
    tx.update('cluster', { ...tx.cluster(), acmeAccount, siteAuthority })
  })
  await roleOf('shop', ['view', 'deploy'], ['shop'])
  await roleOf('crm-viewer', ['view'], ['crm'])
  const [shop, both] = [await tokenOf('a', 'shop'), await tokenOf('b', 'shop', 'crm-viewer')]
  const ask = (token: string, method: string, request = {}) =>
    call(token, 'Control', method, request)

  const { certificates } = (await ask(shop, 'listCertificates')) as ListCertificatesResponse
  t.strictSame(
    certificates.map(({ certificate }) => certificate?.id),
    ['new.shop.example.com', 'shop.example.com'],
  )
  const events = JSON.stringify(await ask(shop, 'listEvents', { limit: 100 }))
  t.match(events, /shop\.example\.com/)
  t.notMatch(events, /(crm|old)\.example\.com/)
  await ask(shop, 'renewCertificate', { name: 'Shop.example.com.' })
  const renewed = store.view(tx => tx.get('certificate', 'shop.example.com'))
  t.ok(renewed && renewed.renewAtMs <= Date.now() && renewed.nextAttemptMs === 0)
  for (const name of ['crm.example.com', 'new.crm.example.com', 'old.example.com'])
    await t.rejects(ask(shop, 'renewCertificate', { name }), { code: 'NotFound' })
  await t.rejects(ask(both, 'renewCertificate', { name: 'crm.example.com' }), {
    code: 'PermissionDenied',
  })

  const responses = [await control.listCertificates({}, ROOT), await control.getCluster({}, ROOT)]
  t.equal(responses.filter(response => JSON.stringify(response).includes(KEY)).length, 0)
  await t.rejects(control.renewCertificate({ name: 'old.example.com' }, ROOT), /no route uses it/)
  await set({})
  await t.rejects(control.renewCertificate({ name: 'crm.example.com' }, ROOT), /ACME is disabled/)
})
