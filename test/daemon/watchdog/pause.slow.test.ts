// Goal: the pause watchdog starts a stopped container again, however long the engine's default stop
// timeout lets the stop take.
// Method: the real script, started by a process that stands in for the daemon and dies, and an HTTP
// server that stands in for the engine.
import { spawn } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { until } from '../../support/cluster.ts'

const MODULE = new URL('../../../daemon/watchdog/pause.ts', import.meta.url)
const CLOCK = new URL('../../../runtime/clock.ts', import.meta.url)
/** The watchdog inspects once a second, so this outlasts the usual timeout of 10 s and its margin. */
const INSPECTIONS = 28

t.test('a container without a stop timeout of its own is started after a long stop', async t => {
  const dir = mkdtempSync(join(tmpdir(), 'skein-pause-'))
  const [engineSocket, record] = [join(dir, 'engine.sock'), join(dir, 'record')]
  writeFileSync(record, 'db')
  const changes: string[] = []
  let inspections = 0
  const engine = createServer(({ method, url = '' }, response) => {
    if (method === 'POST') changes.push(url)
    const container = { State: { Running: ++inspections < INSPECTIONS }, Config: {} }
    response.end(method === 'POST' ? '' : JSON.stringify(container))
  }).listen(engineSocket)
  t.teardown(() => {
    engine.close()
    rmSync(dir, { recursive: true })
  })
  const program = `import { watchPause } from '${MODULE.href}'
    import { systemClock as clock } from '${CLOCK.href}'
    const deps = { engineSocket: '${engineSocket}', hostRoot: '/', clock, log: console, isFenced: () => false }
    await watchPause(deps, ['db'], '${record}', 'stopped').ready
    process.exit()`
  spawn(process.execPath, ['--conditions=development', '--input-type=module', '-e', program])
  await until(
    async () => !existsSync(record),
    120_000,
    () => 'the watchdog has not removed the record',
  )
  t.strictSame(changes, ['/containers/db/start'])
})
