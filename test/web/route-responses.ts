// The proxies and certificates of the simulated cluster for console tests.
import type { InternetClient } from '../../manager/certificates/internet.ts'
import type { Tx } from '../../manager/state/store/types.ts'
import { make } from '../../proto/codec.ts'
import { CertificateIssuer, type StreamFrame, type StreamRequest, v1 } from '../../proto/index.ts'
import { type Duplex, duplexPair } from '../../runtime/duplex.ts'

const DAY_MS = 86_400_000
const STARTED_MS = Date.now() - 3_600_000
const REQUESTS_PER_SECOND = { 'shop.example.com': 40, 'shop.example.com/api': 3 }

export const RUNNING_PROXY = { running: true, version: '3.0.11' }

const unreachable = (): Promise<never> => Promise.reject(new Error('network is unreachable'))
/** An internet in which no name has DNS records. */
export const EMPTY_INTERNET: InternetClient = {
  resolveHost: async () => [],
  resolveText: async () => [],
  request: unreachable,
  probe: unreachable,
}

/** Builds the counters that a node would report after an hour of steady traffic. */
export function trafficResponse({ id }: StreamRequest): Duplex<StreamFrame, StreamFrame> {
  const [manager, agent] = duplexPair<StreamFrame, StreamFrame>()
  const counters = Object.entries(REQUESTS_PER_SECOND).map(([routeId, rate]) => {
    const requests = Math.floor((rate * (Date.now() - STARTED_MS)) / 1_000)
    const [status_4xx, status_5xx] = [Math.floor(requests / 30), Math.floor(requests / 200)]
    const classes = { status_2xx: requests - status_4xx - status_5xx, status_4xx, status_5xx }
    const times = { meanResponseMs: 14, maxResponseMs: 1_830 }
    return { routeId, total: { requests, inFlight: 2, ...classes, ...times } }
  })
  agent.send(make(v1.StreamFrame, { streamId: id, proxy: { counters }, end: true }))
  return manager
}

/** Builds a node's recorded requests, one of which has markup in its path. */
export function requestsResponse({ id }: StreamRequest): Duplex<StreamFrame, StreamFrame> {
  const [manager, agent] = duplexPair<StreamFrame, StreamFrame>()
  const lines = [
    '203.0.113.7 POST /cart 502 512 14 x0e8lwjyy4uw shop.example.com shop.example.com',
    `198.51.100.4 GET /<img/src=x>${'/long'.repeat(20)} 404 1890 3 - shop.example.com shop.example.com`,
  ]
  for (const [at, line] of lines.entries()) {
    const log = { timeMs: STARTED_MS + at * 1_000, data: Buffer.from(line) }
    agent.send(make(v1.StreamFrame, { streamId: id, log }))
  }
  agent.send(make(v1.StreamFrame, { streamId: id, end: true }))
  return manager
}

/** Stores a certificate for shop.example.com whose renewal failed with `error`. */
export function storeFailingCertificate(tx: Tx, error: string): void {
  const certificate = make(v1.SiteCertificate, {
    id: 'shop.example.com',
    issuer: CertificateIssuer.ISSUER_CLUSTER,
    chainPem: 'PEM',
    notAfterMs: Date.now() + 20 * DAY_MS,
    renewAtMs: Date.now() + 10 * DAY_MS,
    nextAttemptMs: Date.now() + DAY_MS,
    error,
  })
  tx.create('certificate', certificate)
}
