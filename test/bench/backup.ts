// Measures a paused backup of a volume in which little has changed, to a local S3 server with added
// delay. The baseline is a node without room for a cache, which works as release 0.3 did: it
// uploads during the pause, and reads the whole snapshot back.
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { type MeasuredBackup, S3Volume } from '../agent/volumes/restic/s3-volume.ts'
import { ensurePackages } from '../lab/install.ts'
import { delayedS3 } from '../support/s3.ts'
import type { Benchmark, Row } from './report.ts'
import { atMost, costVsPeer } from './targets.ts'

const DIRECTORIES = 421
const DELAYS_MS = [0, 30]

type Sample = MeasuredBackup & { readonly delayMs: number; readonly seconds: number }

export const backupBenchmark: Benchmark = async ({ rounds, log }) => {
  await ensurePackages(['restic'], log)
  const [skein, peer] = [await measure(rounds, true), await measure(rounds, false)]
  const row = (
    what: string,
    unit: Row['unit'],
    delayMs: number,
    of: (sample: Sample) => number,
  ): Row => ({
    what: `${what}, ${delayMs} ms delay`,
    unit,
    skein: skein.filter(each => each.delayMs === delayMs).map(of),
    peer: peer.filter(each => each.delayMs === delayMs).map(of),
  })
  return [
    ...DELAYS_MS.map(ms => row('pause', 's', ms, ({ pausedMs = NaN }) => pausedMs / 1_000)),
    ...DELAYS_MS.map(ms => row('whole backup', 's', ms, each => each.seconds)),
    {
      ...row('requests while paused', 'times', 30, each => each.requestsWhilePaused),
      target: atMost(0),
    },
    { ...row('all requests', 'times', 30, each => each.requests.length), target: costVsPeer(0.1) },
  ]
}

async function measure(rounds: number, hasCache: boolean): Promise<readonly Sample[]> {
  const root = mkdtempSync('/var/tmp/skein-bench-')
  const undo: (() => unknown)[] = []
  try {
    const s3 = await delayedS3({ teardown: act => undo.push(act) }, join(root, 's3'))
    const environment = { ...s3.environment, RESTIC_PASSWORD: 'benchmark' }
    const volume = new S3Volume(root, { ...s3, environment })
    if (!hasCache) volume.freeBytes = 0
    for (let index = 0; index < DIRECTORIES; index++) volume.write(`${index}/file`)
    await volume.backUp()
    const samples: Sample[] = []
    for (let round = 0; round < rounds; round++)
      for (const delayMs of DELAYS_MS) {
        s3.delayMs = delayMs
        volume.write('log')
        const atMs = performance.now()
        const backup = await volume.backUp({ keep: 10 })
        samples.push({ ...backup, delayMs, seconds: (performance.now() - atMs) / 1_000 })
      }
    return samples
  } finally {
    for (const act of undo) act()
    rmSync(root, { recursive: true, force: true })
  }
}
