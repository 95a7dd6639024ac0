// Goal: the daemon explains why it cannot use the host's HAProxy, and notices when that changes.
// Method: use a missing binary, an unusable directory and samples of version output.
import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { parseBuild } from '../../../daemon/proxy/binary.ts'
import { setUp } from './process-fixture.ts'

await t.test('explains why HAProxy is unusable', async t => {
  t.match(await setUp(t, '/opt/none').haproxy.inspect(), { problem: /not found at \/opt\/none/ })
  const program = `${t.testdir()}/haproxy`
  writeFileSync(program, '#!/bin/sh\necho HAProxy version 3.0.1 +LUA +OPENSSL\n', { mode: 0o755 })
  t.match(await setUp(t, program, 'a b').haproxy.inspect(), { next: /--run-dir/ })
  const problem = (output: string): string | undefined => parseBuild('h', output).defect?.problem
  t.match(problem('HAProxy version 2.4.24-0ubuntu0\n+LUA +OPENSSL'), '2.4.24 is too old')
  t.match(problem('HA-Proxy version 1.8.27\n+LUA +OPENSSL'), '1.8.27 is too old')
  t.match(problem('HAProxy version 3.0.1\n-LUA +OPENSSL'), 'built without Lua')
  t.match(problem('error while loading shared libraries'), 'no version: error while loading')
  t.equal(problem('HAProxy version 3.2-dev4\n+LUA +OPENSSL'), undefined)
})

await t.test('reuses an inspection until the binary or the directory changes', async t => {
  const program = `${t.testdir()}/haproxy`
  const { haproxy, dir } = setUp(t, program)
  const install = (version: string): void => {
    const script = `#!/bin/sh\necho HAProxy version ${version} +LUA +OPENSSL\n`
    writeFileSync(`${program}.new`, script, { mode: 0o755 })
    renameSync(`${program}.new`, program)
  }
  t.has(await haproxy.inspect(), { kind: 'unusable' })
  install('3.0.1')
  t.has(await haproxy.inspect(), { kind: 'usable', version: '3.0.1' })
  rmSync(dir, { recursive: true })
  await haproxy.inspect()
  t.ok(existsSync(dir))
  t.equal(await haproxy.inspect(), await haproxy.inspect())
  install('3.0.2')
  t.has(await haproxy.inspect(), { version: '3.0.2' })
  rmSync(program)
  t.has(await haproxy.inspect(), { kind: 'unusable' })
})
