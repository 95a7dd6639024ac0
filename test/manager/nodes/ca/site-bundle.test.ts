// Goal: a certificate and key are accepted in any usual PEM layout, and anything that a proxy or a
// browser could not use is rejected with its cause.
// Method: create the files with node:crypto and an X.509 library.
import t from 'tap'
import { X509Certificate, createPrivateKey, generateKeyPairSync } from 'node:crypto'
import { parseCertificateBundle } from '../../../../manager/nodes/ca/site-bundle.ts'
import { type CertificateOptions, create, ecKeys, rsaKeys } from './site-certificates.ts'

const HOST = 'shop.example.com'
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2'
const DAY_MS = 86_400_000

const root = await create('root', { hash: 'SHA-1' })
const middle = await create('middle', { issuer: root })
const leaf = await create('leaf', { issuer: middle, hosts: [HOST, '*.Apps.example.com'] })
const parse = (parts: readonly (string | Buffer)[], host = HOST, nowMs = Date.now()) =>
  parseCertificateBundle(
    parts.map(part => Buffer.from(part)),
    host,
    nowMs,
  )

t.test('every layout gives the same chain and key', async t => {
  const expected = parse([leaf.crt + middle.crt, leaf.key])
  t.equal(expected.chainPem, leaf.crt + middle.crt)
  t.equal(expected.keyPem, leaf.key)
  const { fingerprint256 } = new X509Certificate(leaf.crt)
  t.equal(expected.fingerprint, fingerprint256.replaceAll(':', '').toLowerCase())
  t.equal(Math.round((expected.notAfterMs - expected.notBeforeMs) / DAY_MS), 30)
  const all = leaf.key + leaf.crt + middle.crt
  const layouts = {
    'reversed, with the root and duplicates': [root.crt + middle.crt + middle.crt + leaf.crt, all],
    'CRLF and BOM': [`\ufeff${all.replaceAll('\n', '\r\n')}`],
    'UTF-16': [Buffer.from(`\ufeff${all}`, 'utf16le')],
    'indented, without a final newline': [all.replaceAll(/^/gm, '    ').trimEnd()],
    JSON: [JSON.stringify({ all })],
    'text between blocks': [`subject=CN = leaf\n${leaf.crt}`, `; quit\n${middle.crt}${leaf.key}`],
    SEC1: [
      createPrivateKey(leaf.key).export({ type: 'sec1', format: 'pem' }),
      leaf.crt + middle.crt,
    ],
  }
  for (const [name, parts] of Object.entries(layouts)) t.strictSame(parse(parts), expected, name)
})

t.test('accepts a self-signed certificate with a PKCS #1 key', async t => {
  const { crt, key } = await create('rsa', { hosts: [HOST, '10.0.0.1'], keys: rsaKeys(2048) })
  const parts = [crt, createPrivateKey(key).export({ type: 'pkcs1', format: 'pem' })]
  t.has(parse(parts), { chainPem: crt, keyPem: key })
  t.ok(parse(parts, '10.0.0.1'))
})

t.test('a wildcard covers exactly one label', async t => {
  const parts = [leaf.crt, leaf.key]
  for (const host of ['a.apps.example.com', '*.apps.example.com']) t.ok(parse(parts, host))
  for (const host of ['apps.example.com', 'a.b.apps.example.com', '*.example.com'])
    t.throws(() => parse(parts, host), { message: /not valid for .*covers shop.example.com, \*/ })
})

t.test('rejects unusable bundles with the cause', async t => {
  const site = async (options: CertificateOptions): Promise<readonly string[]> => {
    const { crt, key } = await create('site', { issuer: middle, hosts: [HOST], ...options })
    return [crt, key]
  }
  const encrypted = (type: 'pkcs8' | 'sec1'): string | Buffer =>
    createPrivateKey(leaf.key).export({ type, format: 'pem', cipher: 'aes128', passphrase: 'word' })
  const weak = await create('weak', { issuer: root, keys: rsaKeys(1024) })
  const many = Array.from({ length: 500 }, (_, n) => `host-${n}.shop.example.com`)
  const cases: readonly [RegExp, readonly (string | Buffer)[]][] = [
    [/is encrypted/, [leaf.crt, encrypted('pkcs8')]],
    [/is encrypted/, [leaf.crt, encrypted('sec1')]],
    [/binary format/, [new X509Certificate(leaf.crt).raw, leaf.key]],
    [/no PEM data/, ['/etc/ssl/site.pem']],
    [/no private key/, [leaf.crt]],
    [/no certificate/, [leaf.key]],
    [/several private keys/, [leaf.crt, leaf.key, middle.key]],
    [/truncated/, [leaf.key, leaf.crt.slice(0, 200)]],
    [/certificate 1 of 1 is damaged/, [leaf.key, leaf.crt.replace(/\n.{64}/, '')]],
    [/does not match/, [leaf.crt, middle.key]],
    [/issued by "CN=middle"/, [leaf.crt, leaf.key, weak.crt]],
    [/more than 20 PEM blocks/, [leaf.key, leaf.crt.repeat(20)]],
    [/no subject alternative names/, [middle.crt, middle.key]],
    [/lacks serverAuth/, await site({ usage: CLIENT_AUTH })],
    [/unsupported key \(rsa 1024\)/, await site({ keys: rsaKeys(1024) })],
    [/unsupported key \(ed25519\)/, await site({ keys: generateKeyPairSync('ed25519') })],
    [/unsupported key \(ec secp256k1\)/, await site({ keys: ecKeys('secp256k1') })],
    [/"CN=weak" has an unsupported key/, [...(await site({ issuer: weak })), weak.crt]],
    [/signature \(SHA-1\)/, await site({ hash: 'SHA-1' })],
    [/limit 14336/, await site({ hosts: [HOST, ...many] })],
  ]
  for (const [message, parts] of cases)
    t.throws(() => parse(parts), { code: 'InvalidArgument', message }, String(message))
  const at = (days: number) => () => parse([leaf.crt, leaf.key], HOST, Date.now() + days * DAY_MS)
  t.throws(at(31), { message: /expired at/ })
  t.throws(at(-1), { message: /not valid until/ })
})
