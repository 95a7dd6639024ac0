// Goal: the soak test detects the resources that a process actually holds.
// Method: run a Node.js process with the probe preloaded, and make it leak on request.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import type { Daemon } from '../bed/testbed.ts'
import { childProcesses, descriptorsOf, probe } from './process-objects.ts'

const PROGRAM = `
process.stdin.on('end', () => process.exit()).once('data', () => {
  setInterval(function leaked() {}, 77_000).unref()
  clearTimeout((globalThis.cleared = setTimeout(() => {}, 88_000)))
  globalThis.kept = Array.from({ length: 1_000_000 }, (_, at) => at)
  require('node:fs').openSync('/dev/zero')
  require('node:child_process').spawn('cat').on('spawn', () => console.log('leaked'))
})
console.log('ready')`

t.test('finds leaked memory, timers, descriptors and child processes', async t => {
  const dir = mkdtempSync(join(tmpdir(), 'probe-'))
  const daemon = { sockets: { probe: join(dir, 'sock') } } as Daemon
  const preload = `--import=${new URL('../bed/probe.mjs', import.meta.url).href}`
  const env = { PATH: process.env['PATH'], SKEIN_SOAK_PROBE: daemon.sockets.probe }
  const child = spawn('env', ['-u', 'NODE_OPTIONS', process.execPath, preload, '-e', PROGRAM], {
    env,
  })
  t.teardown(() => {
    child.stdin.end()
    rmSync(dir, { recursive: true })
  })
  const { pid = 0 } = child
  await once(child.stdout, 'data')
  const before = await probe(daemon)
  t.strictSame(before.timers, [])
  t.strictSame(childProcesses(pid), [])
  t.notOk(before.descriptors.includes('/dev/zero'))

  child.stdin.write('leak')
  await once(child.stdout, 'data')
  const after = await probe(daemon)
  t.strictSame(after.timers, ['77000 ms: function leaked() {}'])
  t.ok(after.heapBytes - before.heapBytes > 3_000_000)
  t.strictSame(childProcesses(pid), ['cat'])
  t.ok(after.descriptors.includes('/dev/zero'))
  t.ok(descriptorsOf(pid).includes('/dev/zero'), 'the descriptor is also found without the probe')
})
