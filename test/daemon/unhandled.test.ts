// Goal: a failed background operation is logged and does not stop the process.
// Method: call detach() with an in-memory log, and run the daemon's last-resort handler in a
// separate process.
import { execFileSync } from 'node:child_process'
import { resolve } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { detach } from '../../runtime/detach.ts'
import { MemoryLog } from '../../runtime/log.ts'

t.test('the failure of detached work is logged with its name', async t => {
  const log = new MemoryLog()
  detach(log, 'cleanup', Promise.resolve())
  detach(log, 'backup', Promise.reject(new Error('disk full')))
  await setImmediate()
  t.same(
    log.lines.map(({ level, fields }) => [level, fields['operation'], fields['error']]),
    [['error', 'backup', 'disk full']],
  )
})

t.test('an unhandled rejection is logged and counted, and the process continues', async t => {
  const script = `
    import { Registry } from 'prom-client'
    import { surviveUnhandledRejections } from './daemon/process/unhandled.ts'
    import { MemoryLog } from './runtime/log.ts'
    const [log, registry] = [new MemoryLog(), new Registry()]
    surviveUnhandledRejections(log, registry)
    Promise.reject(new Error('forgotten'))
    setTimeout(async () => console.log(log.lines[0].fields.error, await registry.metrics()), 10)`
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', script], {
    cwd: resolve(import.meta.dirname, '../..'),
    encoding: 'utf8',
  })
  t.match(output, /^forgotten /)
  t.match(output, /^skein_unhandled_rejections_total 1$/m)
})
