// Goal: a daemon in a container releases HAProxy from it, even if the start command exits before
// the master has written its PID file. Otherwise, routes would stop together with the container.
// Method: a waiting shell stands in for the master, and each wait advances a simulated clock.
import { spawn } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { chooseSupervisor } from '../../../daemon/proxy/supervisors.ts'
import { SimClock } from '../../../runtime/clock.ts'

const NEEDS_PROC = { skip: existsSync('/proc/self/cmdline') ? false : 'needs /proc' }

class HurriedClock extends SimClock {
  override after(delayMs: number, fn: () => void): () => void {
    setImmediate(() => this.advance(1_000))
    return super.after(delayMs, fn)
  }
}

async function setUp(t: Test) {
  const dir = `${t.testdir()}/proxy`
  const clock = new HurriedClock()
  const released: number[] = []
  const supervisor = await chooseSupervisor({
    dir,
    clock,
    commands: { run: async () => ({ code: 0, stdout: '', stderr: '' }) },
    hostPrograms: { dir, command: argv => argv, release: pid => released.push(pid) },
  })
  return { supervisor, clock, released, pidFile: `${dir}.pid` }
}

await t.test('releases a master that writes its PID file late', NEEDS_PROC, async t => {
  const { supervisor, clock, released, pidFile } = await setUp(t)
  const master = spawn('sh', ['-c', 'read -r _', pidFile])
  t.teardown(() => master.kill())
  clock.after(5_000, () => writeFileSync(pidFile, `${master.pid}\n`))
  await supervisor.start('haproxy')
  t.same(released, [master.pid])
})

await t.test('fails instead of releasing the process that a stale PID file names', async t => {
  const { supervisor, released, pidFile } = await setUp(t)
  writeFileSync(pidFile, `${process.pid}\n`)
  await t.rejects(supervisor.start('haproxy'), /exited immediately/)
  t.same(released, [])
})
