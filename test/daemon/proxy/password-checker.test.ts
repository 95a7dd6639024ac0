// Goal: the node reports why passwords cannot be checked.
// Method: a PATH without programs, and a socket that stands in for a running checker.
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { PASSWORD_SOCKET } from '../../../agent/proxy/haproxy/types.ts'
import { hostCommands } from '../../../agent/tools/commands.ts'
import { PasswordChecker } from '../../../daemon/proxy/password-checker.ts'
import { SimClock } from '../../../runtime/clock.ts'

t.test('reports a checker that cannot start, until one is listening', async t => {
  const dir = mkdtempSync('/dev/shm/skein-')
  const server = createServer()
  const path = process.env['PATH']
  t.teardown(() => {
    process.env['PATH'] = path
    server.close()
    rmSync(dir, { recursive: true })
  })
  process.env['PATH'] = dir
  const checker = new PasswordChecker({ dir, commands: hostCommands, clock: new SimClock(0) })
  t.equal(await checker.keep([], undefined), undefined, 'none is needed without basic auth')
  t.match(await checker.keep(['$apr1$'], undefined), { problem: /is not running: .*ENOENT/ })
  await once(server.listen(join(dir, PASSWORD_SOCKET)), 'listening')
  t.equal(await checker.keep(['$apr1$'], undefined), undefined)
  t.match(await checker.keep(['$6$'], undefined), { problem: /requires openssl/ })
})
