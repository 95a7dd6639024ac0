// The writer's process: main.ts redis|etcd ADDRESS…. It repeats each write until it is
// acknowledged, so one unavailable shard is a gap. It prints a report for each line of input.
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { etcdStore } from './etcd.ts'
import { redisStore } from './redis.ts'
import type { WriteReport } from './writer.ts'

const PAUSE_MS = 25
const REPORT_TIMEOUT_MS = 60_000

const [protocol, ...addresses] = process.argv.slice(2)
const open = protocol === 'redis' ? redisStore : etcdStore
const [writer, reader] = [open(addresses), open(addresses)]
const keys = new Set<string>()
let period = { acknowledged: 0, longestGapMs: 0 }

async function retry<T>(call: () => Promise<T>, timeoutMs = Infinity): Promise<T> {
  for (const endMs = performance.now() + timeoutMs; ; await sleep(PAUSE_MS)) {
    try {
      return await call()
    } catch (error) {
      if (performance.now() > endMs) throw error
    }
  }
}

async function writeForever(): Promise<never> {
  for (let count = 0, lastMs = performance.now(); ; count++) {
    const key = `written:${count}`
    await retry(() => writer.write(key))
    keys.add(key)
    period.acknowledged++
    period.longestGapMs = Math.max(period.longestGapMs, Math.round(performance.now() - lastMs))
    lastMs = performance.now()
    await sleep(PAUSE_MS)
  }
}

async function report(): Promise<WriteReport> {
  // A gap that is still open belongs to this period.
  const before = period.acknowledged
  await retry(async () => {
    if (period.acknowledged === before) throw new Error('writes are not acknowledged')
  }, REPORT_TIMEOUT_MS)
  const lost = await retry(() => reader.missing([...keys]), REPORT_TIMEOUT_MS)
  for (const key of lost) keys.delete(key)
  const result = { ...period, lost: lost.length }
  period = { acknowledged: 0, longestGapMs: 0 }
  return result
}

void writeForever()
for await (const _ of createInterface(process.stdin)) console.log(JSON.stringify(await report()))
process.exit()
