// Goal: certificates contain the values that the manager chose, and are accepted only with the root
// CA that issued them and within their validity period.
// Method: use real roots and keys, and call verifyNodeCertificate at chosen times.
import t from 'tap'
import { X509Certificate } from 'node:crypto'
import 'reflect-metadata'
import * as x509 from '@peculiar/x509'
import { createKey } from '../../../../agent/identity/identity.ts'
import { certificateRequest } from '../../../../proto/csr.ts'
import { DEFAULT_VALIDITY_MS, issueCertificate } from '../../../../manager/nodes/ca/issue.ts'
import { createRoot } from '../../../../manager/nodes/ca/root.ts'
import { verifyNodeCertificate } from '../../../../proto/certificate.ts'
import { seededRandom } from '../../../../runtime/random.ts'

const HOUR_MS = 3_600_000
const nowMs = Date.UTC(2030, 0, 1)
const random = seededRandom(7)
const root = await createRoot({ clusterId: 'cluster1', nowMs, random })
const other = await createRoot({ clusterId: 'cluster2', nowMs, random })
const csrPem = certificateRequest(await createKey())
const wanted = {
  csrPem,
  nodeId: 'node1',
  role: 'worker',
  clusterId: 'cluster1',
  nowMs,
  random,
} as const

const check = (pem: string, rootPem: string, atMs = nowMs, clusterId = 'cluster1') =>
  verifyNodeCertificate(new X509Certificate(pem), [new X509Certificate(rootPem)], clusterId, atMs)

t.test('a certificate contains node, role and cluster, whatever the request contains', async t => {
  const keys = await crypto.subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, [
    'sign',
    'verify',
  ])
  const greedy = await x509.Pkcs10CertificateRequestGenerator.create({
    name: 'CN=root,OU=skein-manager,O=cluster1',
    keys,
    signingAlgorithm: { name: 'ECDSA', hash: 'SHA-256' },
  })
  const issued = await issueCertificate(root, { ...wanted, csrPem: greedy.toString('pem') })
  const certificate = new X509Certificate(issued.certificatePem)
  t.equal(certificate.subject, 'CN=node1\nOU=skein-worker\nO=cluster1')
  t.equal(certificate.subjectAltName, 'DNS:node1, DNS:skein-worker')
  t.equal(certificate.ca, false)
  t.equal(issued.expiresAtMs, nowMs + DEFAULT_VALIDITY_MS)
  t.equal(Date.parse(certificate.validFrom), nowMs - HOUR_MS)
  t.match(check(issued.certificatePem, root.certificatePem), {
    ok: true,
    identity: { nodeId: 'node1', role: 'worker', clusterId: 'cluster1' },
  })
})

t.test(
  'a certificate is invalid under another root, in another cluster, and outside its validity',
  async t => {
    const { certificatePem: pem, expiresAtMs } = await issueCertificate(root, {
      ...wanted,
      validityMs: HOUR_MS,
    })
    t.match(check(pem, other.certificatePem), { ok: false, reason: /not issued by this cluster/ })
    t.match(check(pem, root.certificatePem, nowMs, 'cluster2'), {
      ok: false,
      reason: /different cluster \(cluster1\)/,
    })
    t.match(check(pem, root.certificatePem, expiresAtMs - 1), { ok: true })
    t.match(check(pem, root.certificatePem, expiresAtMs), { ok: false, reason: /expired on/ })
    t.match(check(pem, root.certificatePem, nowMs - 2 * HOUR_MS), {
      ok: false,
      reason: /not valid before/,
    })
  },
)

t.test('certificates of a root with the same name but another key are invalid', async t => {
  const twin = await createRoot({ clusterId: 'cluster1', nowMs, random })
  const { certificatePem } = await issueCertificate(twin, wanted)
  t.match(check(certificatePem, root.certificatePem), { ok: false })
})

t.test('the root is not a node certificate', async t => {
  t.match(check(root.certificatePem, root.certificatePem), {
    ok: false,
    reason: /not a node certificate/,
  })
})

t.test('a certificate expires no later than its root', async t => {
  const years = 40 * 365 * 24 * HOUR_MS
  const issued = await issueCertificate(root, { ...wanted, validityMs: years })
  t.equal(issued.expiresAtMs, Date.parse(new X509Certificate(root.certificatePem).validTo))
})

t.test('another X.509 library reads the certificate, also with dates after 2049', async t => {
  const lateMs = Date.UTC(2049, 11, 1)
  const late = await createRoot({ clusterId: 'cluster1', nowMs: lateMs, random })
  const issued = await issueCertificate(late, { ...wanted, nowMs: lateMs })
  const certificate = new x509.X509Certificate(issued.certificatePem)
  t.equal(certificate.notBefore.getTime(), lateMs - HOUR_MS)
  t.equal(certificate.notAfter.getTime(), lateMs + DEFAULT_VALIDITY_MS)
  t.same(
    certificate.extensions.map(({ type, critical }) => `${type} ${critical}`),
    ['2.5.29.19 true', '2.5.29.15 true', '2.5.29.37 false', '2.5.29.35 false', '2.5.29.17 false'],
  )
  t.match(check(issued.certificatePem, late.certificatePem, lateMs), { ok: true })
})

t.test('rejects unparsable requests, forged requests and unsupported key types', async t => {
  const refused = (csr: string, message: RegExp) =>
    t.rejects(issueCertificate(root, { ...wanted, csrPem: csr }), {
      code: 'InvalidArgument',
      message,
    })
  await refused('hello', /cannot be parsed/)
  await refused('', /cannot be parsed/)
  await refused('x'.repeat(20_000), /longer than/)

  const der = Buffer.from(new x509.Pkcs10CertificateRequest(csrPem).rawData)
  der[der.length - 1] = (der[der.length - 1] ?? 0) ^ 1
  await refused(
    x509.PemConverter.encode(der, 'CERTIFICATE REQUEST'),
    /signature that does not match its public key/,
  )

  const rsa = await crypto.subtle.generateKey(
    {
      name: 'RSASSA-PKCS1-v1_5',
      modulusLength: 2048,
      publicExponent: new Uint8Array([1, 0, 1]),
      hash: 'SHA-256',
    },
    true,
    ['sign', 'verify'],
  )
  const csr = await x509.Pkcs10CertificateRequestGenerator.create({
    name: 'CN=x',
    keys: rsa,
    signingAlgorithm: { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' },
  })
  await refused(csr.toString('pem'), /only ECDSA P-256 is supported/)
})
