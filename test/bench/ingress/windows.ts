// Compares HTTP/2 upload windows on each version of HAProxy: how fast an upload is, and how much
// gRPC traffic in both directions passes without a stall.
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { filesOf } from '../../../agent/proxy/haproxy/plan/files.ts'
import { planProxy } from '../../../agent/proxy/haproxy/plan/plan.ts'
import { CONFIG_FILE } from '../../../agent/proxy/haproxy/types.ts'
import {
  certificateEntry,
  endpointEntry,
  proxyState,
  routeEntry,
} from '../../agent/proxy/states.ts'
import { freePort } from '../../daemon/node-fixture.ts'
import { HAPROXY_VERSIONS, haproxyBinary, haproxyRelease } from '../../lab/haproxy.ts'
import { until } from '../../support/cluster.ts'
import { EchoClient, startEchoServer } from '../../support/grpc-echo.ts'
import { openSlowLink } from '../../support/slow-link.ts'
import type { Row } from '../report.ts'

const HOST = 'grpc.test'
const [KIB, MIB] = [1024, 1_048_576]
/** Undefined leaves the window to HAProxy. */
const WINDOWS = [undefined, 256 * KIB, MIB]
const UPLOAD = { bytes: 4e6, roundTripMs: 50 }
const STALLED_AFTER_MS = 1_500
const certificate = await certificateEntry(HOST)

type Traffic = (client: EchoClient) => Promise<unknown>

export async function compareWindows(
  rounds: number,
  log: (line: string) => void,
): Promise<readonly Row[]> {
  const rows: Row[] = []
  for (const version of HAPROXY_VERSIONS)
    for (const window of WINDOWS) {
      const name = `HAProxy ${version}, ${window ? `${window / KIB} KiB` : 'default'} window`
      const [upload, calls, stream]: [number[], number[], number[]] = [[], [], []]
      await withProxy(await haproxyBinary(version, log), window, async port => {
        for (let round = 0; round < rounds; round++) {
          upload.push(await uploadRate(port))
          calls.push(await largest(port, [0.25, 1, 3], concurrentCalls))
          stream.push(await largest(port, [0.125, 0.25, 0.5, 1, 2, 4, 8, 16], unpacedStream))
          log(
            `${name}: ${upload.at(-1)?.toFixed(1)} MB/s, ${calls.at(-1)} MiB, ${stream.at(-1)} MiB`,
          )
        }
      })
      rows.push(
        { what: `${name}: upload`, unit: 'MB/s', skein: upload, peer: [] },
        { what: '  largest of 8 concurrent echo calls', unit: 'MiB', skein: calls, peer: [] },
        { what: '  largest unpaced echo stream', unit: 'MiB', skein: stream, peer: [] },
      )
    }
  return rows
}

function concurrentCalls(bytes: number): Traffic {
  return client => Promise.all(Array.from({ length: 8 }, () => client.call(bytes, bytes)))
}

function unpacedStream(bytes: number): Traffic {
  return client => client.flood(bytes / (16 * KIB), 16 * KIB)
}

/** Returns the last size before the first one that stalls. */
async function largest(
  port: number,
  sizesMiB: readonly number[],
  trafficOf: (bytes: number) => Traffic,
): Promise<number> {
  let passed = 0
  for (const size of sizesMiB) {
    if (!(await completes(port, 0, trafficOf(size * MIB)))) break
    passed = size
  }
  return passed
}

async function uploadRate(port: number): Promise<number> {
  let rate = 0
  await completes(port, UPLOAD.roundTripMs, async client => {
    await client.call(0, 0)
    const startMs = performance.now()
    await client.call(UPLOAD.bytes, 0)
    rate = UPLOAD.bytes / 1_000 / (performance.now() - startMs)
  })
  return rate
}

async function completes(port: number, roundTripMs: number, traffic: Traffic): Promise<boolean> {
  const link = await openSlowLink(port, roundTripMs)
  const client = new EchoClient(link.port, HOST, certificate.pem, 600_000)
  let timer: NodeJS.Timeout | undefined
  const stalled = new Promise<false>(resolve => {
    timer = setInterval(() => link.idleMs() > STALLED_AFTER_MS && resolve(false), 100)
  })
  try {
    return await Promise.race([traffic(client).then(() => true), stalled])
  } finally {
    clearInterval(timer)
    client.close()
    link.close()
  }
}

/** Runs HAProxy with Skein's configuration, apart from the window, in front of an echo server. */
async function withProxy(
  binary: string,
  window: number | undefined,
  use: (port: number) => Promise<void>,
): Promise<void> {
  const server = await startEchoServer()
  const dir = mkdtempSync(join(tmpdir(), 'skein-windows-'))
  const frame = { httpPort: await freePort(), httpsPort: await freePort() }
  const state = proxyState({
    frame,
    routes: [routeEntry('api', { host: HOST, h2c: true })],
    endpoints: [endpointEntry('api', server.port)],
    certificates: [certificate],
  })
  const version = await haproxyRelease(binary)
  const host = { dir, version, user: userInfo(), bindAddress: '127.0.0.1', hasIpv6: false }
  const plan = planProxy(state, host, undefined)
  const setting = `  tune.h2.${version[0] > 2 ? 'fe.' : ''}initial-window-size ${window}\n`
  const config = plan.config
    .replace(/^.*initial-window-size.*\n/m, '')
    .replace(/^global\n/m, heading => heading + (window ? setting : ''))
  for (const [file, content] of filesOf({ ...plan, config }))
    writeFileSync(join(dir, file), content)
  const child = spawn(binary, ['-q', '-db', '-f', join(dir, CONFIG_FILE)], { stdio: 'inherit' })
  try {
    await until(
      () => completes(frame.httpsPort, 0, client => client.call(0, 0)).catch(() => false),
      30_000,
      () => 'HAProxy did not start',
    )
    await use(frame.httpsPort)
  } finally {
    child.kill('SIGKILL')
    server.stop()
    rmSync(dir, { recursive: true })
  }
}
