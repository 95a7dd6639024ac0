// Goal: the watchdog stops containers when its order is due, unless the order was renewed or
// withdrawn.
// Method: the real script, started by a process that stands in for the daemon, and an HTTP server
// that stands in for the engine.
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import t, { type Test } from 'tap'

const ID = randomBytes(32).toString('hex')
const STOP = `/containers/${ID}/stop?t=5`
const MODULE = new URL('../../../daemon/watchdog/process.ts', import.meta.url)
const KILL = `process.kill(process.pid, 'SIGKILL')`
const FREEZE = `process.kill(process.pid, 'SIGSTOP')`

/** Returns the first request that the engine receives after the daemon has run `steps`. */
async function requestAfter(t: Test, steps: string): Promise<string | undefined> {
  const runDir = mkdtempSync(join(tmpdir(), 'skein-watchdog-'))
  const engineSocket = join(runDir, 'engine.sock')
  const engine = createServer((_, response) => response.end()).listen(engineSocket)
  const program = `import { ProcessWatchdog } from '${MODULE.href}'
    const create = () => new ProcessWatchdog({
      ...${JSON.stringify({ runDir, engineSocket, hostRoot: '/' })}, log: console, changed() {} })
    const watchdog = create()
    const arm = stopInMs =>
      watchdog.arm({ containerIds: ['not-an-id', '${ID}'], stopInMs })
    console.log('started')
    ${steps}`
  const flags = ['--import=tsx', '--conditions=development', '--input-type=module']
  const daemon = spawn(process.execPath, [...flags, '-e', program])
  t.teardown(() => {
    rmSync(runDir, { recursive: true })
    daemon.kill('SIGKILL')
    engine.close()
  })
  const requested = once(engine, 'request').then(([{ url }]) => url as string)
  await once(daemon.stdout, 'data')
  return Promise.race([requested, setTimeout(9_000, undefined)])
}

const CASES = [
  ['a frozen daemon is fenced', `arm(1000); ${FREEZE}`, STOP],
  ['a daemon that dies is fenced', `arm(1000); ${KILL}`, STOP],
  ['a renewal postpones the stop', `arm(1000); arm(20000); ${FREEZE}`, undefined],
  ['the next daemon withdraws the order', `arm(1000); create().disarm(); ${KILL}`, undefined],
] as const

t.jobs = CASES.length
for (const [name, steps, expected] of CASES)
  t.test(name, { timeout: 120_000 }, async t => t.equal(await requestAfter(t, steps), expected))
