// Goal: a sandbox confines its program, ends with the daemon, and runs any installation of Node.js.
// Method: real bubblewrap and the built CLI, and a copy of Node.js that needs relocated libraries.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { GIT_LIMITS } from '../../../daemon/git/limits.ts'
import { probeSandbox } from '../../../daemon/git/probe.ts'
import { runSandboxed } from '../../../daemon/git/sandbox.ts'
import { systemClock as clock } from '../../../runtime/clock.ts'
import { ensurePackages } from '../../lab/install.ts'

await ensurePackages(['git', 'bubblewrap', 'openssh-client', 'patchelf'])
const deps = { clock, limits: GIT_LIMITS }
const run = { title: 'the script', limitMs: 60_000, programs: {} }

t.test("a sandbox has no privileges and none of the host's files or variables", async t => {
  const script = `id -u; id -G; ls /; ls ${t.testdir()} /tmp /var/lib/skein; touch /usr/x /x; env`
  const { stdout, stderr } = await runSandboxed(deps, { ...run, argv: ['sh', '-c', script] })
  t.match(stdout, /^65530\n65530\n/)
  t.notMatch(stdout, /^(home|proc|root|run|sys)$|^HOME=/m)
  t.equal(stderr.trim().split('\n').length, 5, stderr)
  const limits = { ...GIT_LIMITS, outputBytes: 2 ** 20 }
  await t.rejects(runSandboxed({ clock, limits }, { ...run, argv: ['yes'] }), /more than 1 MiB/)
})

t.test('reports why a sandbox does not start', async t => {
  const mounts = [{ source: join(t.testdir(), 'missing'), target: '/missing' }]
  await t.rejects(
    runSandboxed(deps, { ...run, mounts, argv: ['true'] }),
    /sandbox: bwrap: .*missing/,
  )
})

t.test('a sandbox ends with its program, and with the process that started it', async t => {
  t.has(await runSandboxed(deps, { ...run, argv: ['sh', '-c', 'sleep 600 &'] }), {
    isSuccess: true,
  })
  const source = join(t.testdir({ lock: '' }), 'lock')
  const argv = ['flock', '/lock', 'sh', '-c', 'sleep 600 & echo started; wait']
  const spec = { ...run, argv, mounts: [{ source, target: '/lock' }] }
  const script = `import('./daemon/git/sandbox.ts').then(({ runSandboxed }) => runSandboxed(
    { clock: { after: () => () => {} }, limits: ${JSON.stringify(GIT_LIMITS)} },
    { ...${JSON.stringify(spec)}, onLine: console.log }))`
  const parent = spawn(process.execPath, ['--conditions=development', '-e', script])
  await once(parent.stdout, 'data')
  t.throws(() => execFileSync('flock', ['-n', source, 'true']))
  parent.kill('SIGKILL')
  t.doesNotThrow(() => execFileSync('flock', ['-w', '30', source, 'true']))
})

t.test("the doctor's probe runs the CLI, even with Node's own loader and libraries", async t => {
  const { execPath } = process
  t.teardown(() => void (process.execPath = execPath))
  const dir = t.testdir({ bin: {}, lib: {} })
  const [node, loader] = [join(dir, 'bin/node'), join(dir, 'lib/ld.so')]
  const patch = (...args: readonly string[]): string =>
    execFileSync('patchelf', [...args, node], { encoding: 'utf8' }).trim()
  const [library = ''] = /\/\S+\/libgcc_s\S+/.exec(readFileSync('/proc/self/maps', 'utf8')) ?? []
  copyFileSync(execPath, node)
  copyFileSync(library, join(dir, 'lib/libown.so'))
  copyFileSync(patch('--print-interpreter'), loader)
  patch('--replace-needed', 'libgcc_s.so.1', 'libown.so')
  patch('--set-rpath', '$ORIGIN/../lib', '--set-interpreter', loader)
  process.execPath = node
  t.equal(await probeSandbox(deps), '')
  // Works on the host, but not in a sandbox.
  process.execPath = join(dir, 'wrapper')
  writeFileSync(process.execPath, `#!/bin/sh\nexec ${node} "$@"\n`, { mode: 0o755 })
  t.match(await probeSandbox(deps), /^the deploy command failed: .*not found/)
})
