// Goal: the sandbox works and has no privileges, both where children of bubblewrap have no
// capabilities and where an unprivileged bubblewrap cannot run.
// Method: a virtual machine with AppArmor's own bwrap-userns-restrict profile. Debian's kernel
// lacks Ubuntu's restriction of user namespaces, so the test turns them off entirely.
import { execFileSync } from 'node:child_process'
import { join, resolve } from 'node:path'
import { build } from 'esbuild'
import t from 'tap'
import { openSuite } from '../../lab/debian-suite.ts'
import { Lab } from '../../lab/lab.ts'
import type { Machine } from '../../lab/vm/machine.ts'
import { GUEST_SUITE } from '../../lab/vm/packages.ts'

t.setTimeout(1_500_000)
const ROOT = resolve(import.meta.dirname, '../../..')
const PACKAGES = ['apparmor', 'apparmor-profiles', 'bubblewrap', 'git']
const PROFILE = '/usr/share/apparmor/extra-profiles/bwrap-userns-restrict'
const [BWRAP, SETPRIV] = ['bwrap --ro-bind / /', 'setpriv --reuid=65530']

const contents = `import { GIT_LIMITS } from './daemon/git/limits.ts'
  import { probeSandbox } from './daemon/git/probe.ts'
  import { runSandboxed } from './daemon/git/sandbox.ts'
  import { systemClock } from './runtime/clock.ts'
  const deps = { clock: systemClock, limits: { ...GIT_LIMITS, queryMs: 300_000 } }
  console.log('probe:', await probeSandbox(deps) || 'ok')
  const { stdout, stderr } = await runSandboxed(deps, {
    title: 'the script', limitMs: 300_000, programs: {}, cwd: '/checkout',
    mounts: [{ source: '/proc', target: '/status' },
      { source: '/root/checkout', target: '/checkout', isWritable: true }],
    argv: ['sh', '-c', 'sleep 900 & touch file && ls / && cat /status/self/status'] })
  console.log(stdout, stderr)`

t.test('the sandbox works under both restrictions', { timeout: 1_500_000 }, async t => {
  const dir = t.testdir({ apt: {}, files: { root: { dist: {} } } })
  const aptGet = await openSuite(GUEST_SUITE, join(dir, 'apt'))
  await aptGet(['download', ...PACKAGES.map(name => `${name}/${GUEST_SUITE}`)])
  const outfile = join(dir, 'files/root/dist/daemon/probe.mjs')
  await build({
    stdin: { contents, resolveDir: ROOT },
    bundle: true,
    platform: 'node',
    format: 'esm',
    outfile,
  })
  const pack = `for file in apt/*.deb; do dpkg-deb -x "$file" files; done
    rm -r files/usr/share/doc files/usr/share/locale files/usr/share/man files/usr/lib/git-core
    cp -r "$0/dist/cli" "$0/dist/package.json" files/root/dist; tar -C files -cf files.tar .`
  execFileSync('sh', ['-ec', pack, ROOT], { cwd: dir })

  const lab = await Lab.up({ name: 'e2e-apparmor', hosts: 1, vm: true, images: false })
  t.teardown(() => lab.down())
  const host = lab.machines[0] as Machine
  await host.copy(process.execPath, '/root/node')
  await host.copy(join(dir, 'files.tar'), '/root/files.tar')
  await host.sh(`tar -C / --keep-directory-symlink --no-overwrite-dir -xf files.tar
    chmod +x node; install -d -o 65530 checkout; sysctl user.max_user_namespaces=0`)
  const check = async (name: string): Promise<void> => {
    const output = await host.sh('./node dist/daemon/probe.mjs')
    t.match(output, /^probe: ok$/m, name)
    t.match(output, /^Uid:(\t65530){4}$.*^(Cap\w+:\t0+\n){5}NoNewPrivs:\t1$/ms, name)
    t.notMatch(output, /^(root|proc|run)$/m, name)
  }
  t.match(await host.sh(`! ${SETPRIV} ${BWRAP} true 2>&1`), /^bwrap: .*namespace/)
  await check('without user namespaces')
  await host.sh(`${BWRAP} ${SETPRIV} true; apparmor_parser -r ${PROFILE}`)
  t.match(await host.sh(`! ${BWRAP} ${SETPRIV} true 2>&1`), /^setpriv: .*not permitted/)
  await check('with the profile')
})
