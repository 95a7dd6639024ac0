// Goal: a certificate loses access when it expires, even if it was verified and cached earlier.
// Method: identify the same call at several times, with a real certificate and an injected clock.
import { X509Certificate } from 'node:crypto'
import { Metadata } from '@grpc/grpc-js'
import t from 'tap'
import { type AnyCall, certificateIdentifier } from '../../../../daemon/api/rpc/peer.ts'
import { testCluster } from './fixture.ts'

t.test('a cached certificate is rejected from the moment it expires', async t => {
  const cluster = await testCluster()
  const { nodeId, certificatePem } = await cluster.node('manager')
  const certificate = new X509Certificate(certificatePem)
  const call: AnyCall = {
    metadata: new Metadata(),
    getPeer: () => '192.0.2.1:4000',
    getPath: () => '/skein.v1.Control/ListNodes',
    getAuthContext: () => ({ sslPeerCertificate: certificate.toLegacyObject() }),
  }
  let nowMs = Date.parse(certificate.validTo) - 1
  const identify = certificateIdentifier({
    roots: () => [cluster.rootCa.certificatePem],
    clusterId: () => cluster.id,
    isRevoked: () => false,
    nowMs: () => nowMs,
  })
  t.has(identify(call), { nodeId, role: 'manager' })
  for (const stepMs of [1, 86_400_000]) {
    nowMs += stepMs
    t.has(identify(call), { nodeId: '', role: 'none', doubt: 'the certificate has expired' })
  }
})
