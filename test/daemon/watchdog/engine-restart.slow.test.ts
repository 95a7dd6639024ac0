// Goal: a fenced container stays stopped, although the engine would apply its restart policy.
// Method: the real script, and an engine that responds only after the watchdog's time limit.
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import { ProcessWatchdog } from '../../../daemon/watchdog/process.ts'
import { silentLog } from '../../../runtime/log.ts'
import { readGreeting } from '../../../runtime/reachability.ts'

t.test('the receipt waits for a slow engine', { timeout: 120_000 }, async t => {
  const runDir = mkdtempSync(join(tmpdir(), 'skein watchdog-'))
  const [lease, secret] = [join(runDir, 'files/t1/lease'), join(runDir, 'files/t1/0')]
  mkdirSync(join(runDir, 'files/t1'), { recursive: true })
  for (const path of [lease, secret]) writeFileSync(path, '')
  const probe = createServer().listen(0, '127.0.0.1')
  await once(probe, 'listening')
  const volumeListen = `127.0.0.1:${(probe.address() as AddressInfo).port}`
  probe.close()
  const engineSocket = join(runDir, 'engine.sock')
  const engine = createServer().listen(engineSocket)
  const host = { runDir, engineSocket, volumeListen, hostRoot: '/', isInContainer: false }
  const watchdog = new ProcessWatchdog({ ...host, log: silentLog, changed: () => undefined })
  t.teardown(() => {
    watchdog.disarm()
    engine.close()
    rmSync(runDir, { recursive: true })
  })

  watchdog.arm({ containerIds: [randomBytes(32).toString('hex')], stopInMs: 0 })
  const [, response] = await once(engine, 'request')
  t.same([lease, secret].map(existsSync), [false, true], 'the engine cannot start it again')
  await setTimeout(12_000)
  t.equal(await readGreeting(volumeListen, 1_000), '', 'the restart policy may still apply')
  response.end()
  while ((await readGreeting(volumeListen, 1_000)) !== 'fenced') await setTimeout(100)
})
