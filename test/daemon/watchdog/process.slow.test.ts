// Goal: the watchdog stops containers when its order is due, unless the order was renewed or
// withdrawn.
// Method: the real script, started by a process that stands in for the daemon, and an HTTP server
// that stands in for the engine.
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { readGreeting } from '../../../runtime/reachability.ts'

const ID = randomBytes(32).toString('hex')
const STOP = `/containers/${ID}/stop?t=5`
const MODULE = new URL('../../../daemon/watchdog/process.ts', import.meta.url)
const KILL = `process.kill(process.pid, 'SIGKILL')`
const FREEZE = `process.kill(process.pid, 'SIGSTOP')`

/** Waits for the watchdog's two processes, and names them. */
const PIDS = `const { readFileSync } = await import('node:fs')
  const shellOf = pid => readFileSync('/proc/' + pid + '/task/' + pid + '/children', 'utf8').split(' ')
    .filter(Boolean).find(id => readFileSync('/proc/' + id + '/cmdline', 'utf8').includes('volume-watchdog'))
  await new Promise(done => setTimeout(done, 2000))
  const outer = Number(shellOf(process.pid)), inner = Number(shellOf(outer))
  if (!inner) watchdog.disarm()`

async function freeAddress(): Promise<string> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  server.close()
  return `127.0.0.1:${port}`
}

/** Returns the first request that the engine receives after the daemon has run `steps`. */
async function requestAfter(t: Test, steps: string): Promise<string | undefined> {
  const runDir = mkdtempSync(join(tmpdir(), 'skein-watchdog-'))
  const engineSocket = join(runDir, 'engine.sock')
  const volumeListen = await freeAddress()
  const engine = createServer((_, response) => response.end()).listen(engineSocket)
  const program = `import { ProcessWatchdog } from '${MODULE.href}'
    const create = () => new ProcessWatchdog({
      ...${JSON.stringify({ runDir, engineSocket, volumeListen, hostRoot: '/' })}, log: console, changed() {} })
    const watchdog = create()
    const arm = stopInMs =>
      watchdog.arm({ containerIds: ['not-an-id', '${ID}'], stopInMs })
    console.log('started')
    ${steps}`
  const flags = ['--conditions=development', '--input-type=module']
  const daemon = spawn(process.execPath, [...flags, '-e', program])
  t.teardown(() => {
    rmSync(runDir, { recursive: true })
    daemon.kill('SIGKILL')
    engine.close()
  })
  const requested = once(engine, 'request').then(([{ url }]) => url as string)
  await once(daemon.stdout, 'data')
  const request = await Promise.race([requested, setTimeout(12_000, undefined)])
  const untilGreeting = async (text: string): Promise<void> => {
    while ((await readGreeting(volumeListen, 1_000)) !== text) await setTimeout(100)
  }
  await t.resolves(untilGreeting(request ? 'fenced' : ''), 'only a fence has a receipt')
  rmSync(join(runDir, 'watchdog'), { force: true })
  await t.resolves(untilGreeting(''), 'the receipt ends with the order')
  return request
}

const CASES = [
  ['a frozen daemon is fenced', `arm(1000); ${FREEZE}`, STOP],
  ['a daemon that dies is fenced', `arm(1000); ${KILL}`, STOP],
  ['SIGTERM does not end it', `arm(4000); ${PIDS}; process.kill(-outer); ${KILL}`, STOP],
  ['it outlives its first process', `arm(4000); ${PIDS}; process.kill(outer, 9); ${FREEZE}`, STOP],
  ['it outlives its second process', `arm(4000); ${PIDS}; process.kill(inner, 9); ${KILL}`, STOP],
  ['a renewal postpones the stop', `arm(1000); arm(20000); ${FREEZE}`, undefined],
  ['the next daemon withdraws the order', `arm(1000); create().disarm(); ${KILL}`, undefined],
] as const

t.jobs = CASES.length
for (const [name, steps, expected] of CASES)
  t.test(name, { timeout: 120_000 }, async t => t.equal(await requestAfter(t, steps), expected))
