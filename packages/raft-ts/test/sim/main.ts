// Entry point of `npm run sim -- --room raft`. Runs many seeds in several threads, or shrinks one
// failing seed to a minimal set of faults.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { bundle, runBundle } from './bundle.ts'
import { type Failure, failureOf, shrink } from './shrink.ts'
import { runSeed } from './storm.ts'

const TRACE_LINES = 150

export interface Arguments {
  readonly seeds: string
  readonly from: string
  /** Number of threads. */
  readonly jobs: string
  /** Run only this seed, and print a trace. */
  readonly seed?: string | undefined
  /**
   * Faults to omit when running `seed`. If this is set, the simulator does not search for the
   * faults that cause the failure.
   */
  readonly without?: string | undefined
}

/** @returns the exit code */
export async function main(values: Arguments): Promise<number> {
  if (values.seed === undefined)
    return many(Number(values.from), Number(values.seeds), Number(values.jobs))
  const seed = Number(values.seed)
  return values.without === undefined ? one(seed) : replay(seed, values.without.split(','))
}

async function many(first: number, count: number, jobs: number): Promise<number> {
  const end = first + count
  say(`seeds ${first} to ${end - 1}`)
  say(`repeat with: npm run sim -- --room raft --from ${first} --seeds ${count}`)
  const dir = await mkdtemp(join(tmpdir(), 'raft-sim-'))
  const startMs = performance.now()
  try {
    const program = join(dir, 'share.mjs')
    await bundle(program)
    const step = Math.min(jobs, count)
    const totals: Record<string, number> = {}
    const failed: number[] = []
    // A thread stops at its first failure, so start a new thread that resumes from the next seed.
    const share = async (from: number): Promise<void> => {
      for (let next = from; next < end;) {
        const { totals: of, failure } = await runBundle(program, { first: next, step, end })
        for (const [key, value] of Object.entries(of)) totals[key] = (totals[key] ?? 0) + value
        if (failure === undefined) return
        failed.push(failure.seed)
        say(`seed ${failure.seed} FAILED: ${failure.text}`)
        next = failure.seed + step
      }
    }
    await Promise.all(Array.from({ length: step }, (_, i) => share(first + i)))
    say(JSON.stringify(totals))
    const seconds = ((performance.now() - startMs) / 1000).toFixed(0)
    say(
      `${count} seeds from ${first}: ${totals['seeds'] ?? 0} passed, ${failed.length} failed in ${seconds} s`,
    )
    if (failed.length === 0) return 0
    failed.sort((a, b) => a - b)
    say(`failed seeds: ${failed.join(' ')}`)
    say(`reduce one to the faults it needs: npm run sim -- --room raft --seed ${failed[0]}`)
    return 1
  } finally {
    await rm(dir, { recursive: true, force: true })
  }
}

async function one(seed: number): Promise<number> {
  const shrunk = await shrink(seed)
  if (shrunk === undefined) {
    const totals = await runSeed(seed)
    say(`seed ${seed} finds no fault: ${JSON.stringify(totals)}`)
    if (totals['fingerprint'] === (await runSeed(seed))['fingerprint']) return 0
    say(`seed ${seed} is not deterministic`)
    return 1
  }
  const { failure, without, runs } = shrunk
  say(`seed ${seed} needs ${failure.strikes.length} faults to fail, found in ${runs} runs`)
  return replay(seed, without)
}

/** Replays a seed and prints its last events, omitting messages that only maintain leadership. */
async function replay(seed: number, without: readonly string[]): Promise<number> {
  const lines: string[] = []
  const strikes: string[] = []
  const failure: Failure | undefined = await failureOf(seed, without, line => {
    if (line.includes('!')) strikes.push(line)
    if (line.includes('heartbeat')) return
    lines.push(line)
    if (lines.length > TRACE_LINES) lines.shift()
  })
  for (const line of lines) say(line)
  say(`what befell the cluster:\n${strikes.join('\n')}`)
  say(
    failure === undefined ? `seed ${seed} finds no fault` : `seed ${seed} FAILED: ${failure.text}`,
  )
  say(`again: npm run sim -- --room raft --seed ${seed} --without ${without.join() || 'nothing'}`)
  return failure === undefined ? 0 : 1
}

function say(line: string): void {
  process.stdout.write(`${line}\n`)
}
