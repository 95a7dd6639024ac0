// Measures the checkpoint and the backup of a volume on ext4 that has many small files, and a small
// database that is being written. `--only` takes a number of files, and `checkpoint` omits backups.
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { aDisk, sh } from '../agent/volumes/disks.ts'
import { bundleHelper } from '../daemon/helper-bundles.ts'
import { ensurePackages } from '../lab/install.ts'
import { OWN_TREE } from './checkout.ts'
import { Child } from './child.ts'
import type { Benchmark, Row } from './report.ts'
import type { JobCost, VolumeJob } from './small-files/agent.ts'
import { type Cost, costOf } from './small-files/cost.ts'
import { costVsPeer, MARGIN, vsElectionTimeout, vsReference } from './targets.ts'

const FILE_COUNTS = [20_000, 200_000]
const FILE_BYTES = 2_048
const FILES_PER_DIRECTORY = 100
/** A pause copies the files again that were written in the ten seconds before the first pass. */
const SETTLE_MS = 10_100
/** The recorded ratios of the checkpoint to `cp -a`, for 20,000 files. */
const RATIOS = { seconds: 1.8, cpuSeconds: 3.1 } as const

interface Round {
  readonly cp: Cost
  readonly checkpoint: JobCost
  readonly backup: JobCost | undefined
}

export const smallFilesBenchmark: Benchmark = async ({ rounds, only, log }) => {
  const words = only?.split(',') ?? []
  const unknown = words.find(word => !/^(?:checkpoint|[1-9]\d*)$/.test(word))
  if (unknown !== undefined)
    throw new Error(`unknown --only value "${unknown}": use checkpoint, or a number of files`)
  const counts = words.map(Number).filter(Number.isInteger)
  await ensurePackages(['restic', 'rsync'], log)
  bundleHelper('copy-files.ts', join(OWN_TREE, 'dist/bench/copy-files.cjs'))
  const rows: Row[] = []
  for (const files of counts.length > 0 ? counts : FILE_COUNTS) {
    const all = await measure(files, rounds, !words.includes('checkpoint'), log)
    rows.push(...rowsOf(all).map(row => ({ ...row, what: `${files} files: ${row.what}` })))
  }
  return rows
}

function rowsOf(all: readonly Round[]): readonly Row[] {
  const [cp, checkpoints] = [all.map(each => each.cp), all.map(each => each.checkpoint)]
  const backups = all.flatMap(({ backup }) => backup ?? [])
  const row = <Key extends keyof JobCost>(
    what: string,
    key: Key,
    skein: readonly JobCost[],
    peer: readonly Pick<JobCost, Key>[] = [],
  ): Row => ({
    what,
    unit: key === 'addedMib' ? 'MiB' : 's',
    skein: skein.map(each => each[key]),
    peer: peer.map(each => each[key]),
  })
  return [
    {
      ...row('checkpoint, against cp -a and sync', 'seconds', checkpoints, cp),
      target: costVsPeer(RATIOS.seconds),
    },
    {
      ...row('CPU time of the same', 'cpuSeconds', checkpoints, cp),
      target: costVsPeer(RATIOS.cpuSeconds),
    },
    {
      ...row("the agent's added memory", 'addedMib', checkpoints),
      target: vsReference(50, 'MiB', 1),
    },
    {
      ...row('longest delay of its event loop', 'blockedSeconds', checkpoints),
      target: vsElectionTimeout(0.25, 1),
    },
    row("the checkpoint's pause", 'pausedSeconds', checkpoints),
    {
      ...row("a backup's pause, against that", 'pausedSeconds', backups, checkpoints),
      target: costVsPeer(1, MARGIN.time),
    },
  ].filter(({ skein }) => skein.length > 0)
}

async function measure(
  files: number,
  rounds: number,
  hasBackups: boolean,
  log: (line: string) => void,
): Promise<readonly Round[]> {
  const undo: (() => unknown)[] = []
  try {
    const root = aDisk({ teardown: act => undo.push(act) }, 'ext4', '32G')
    const data = `${root}/volumes/db/_data`
    fill(data, files)
    await sleep(SETTLE_MS)
    const run = async (job: VolumeJob): Promise<JobCost> => {
      sh(root, 'sync -f .')
      const agent = await Child.start('small-files/agent.ts')
      return agent.ask<JobCost>(job).finally(() => agent.end())
    }
    const all: Round[] = []
    for (let round = 0; round < rounds; round++) {
      sh(root, 'sync -f .')
      const cp = await costOf(async () => void sh(root, `cp -a ${data} plain && sync -f .`))
      const checkpoint = await run({ root })
      sh(root, 'rm -r plain; find volumes -mindepth 1 -maxdepth 1 ! -name db -exec rm -r {} +')
      log(`${files} files: ${JSON.stringify({ cp, checkpoint })}`)
      const backup = hasBackups ? await run({ root, repository: `${root}/repository` }) : undefined
      if (backup) log(`${files} files: ${JSON.stringify({ backup })}`)
      all.push({ cp, checkpoint, backup })
    }
    return all
  } finally {
    for (const act of undo) act()
  }
}

function fill(data: string, files: number): void {
  for (let at = 0; at < files; at++) {
    const directory = `${data}/uploads/${Math.floor(at / FILES_PER_DIRECTORY)}`
    if (at % FILES_PER_DIRECTORY === 0) mkdirSync(directory, { recursive: true })
    writeFileSync(`${directory}/${randomBytes(8).toString('hex')}.jpg`, randomBytes(FILE_BYTES))
  }
  writeFileSync(`${data}/app.db`, randomBytes(2 ** 20))
}
