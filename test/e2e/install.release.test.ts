// Goal: the manual's installation methods work as written, including those that need more than this
// build's packages: installing Debian's recommended packages, installing from a Git repository, and
// enabling live restore.
// Method: use fresh Debian 12 and 13 systems on a lab host that runs their engine version with the
// default options, and run npm against a clone of this checkout.
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import t, { type Test } from 'tap'
import { DEPENDS, RECOMMENDS } from '../../deploy/package/debian.ts'
import { DEBIAN_12, DEBIAN_13, debianRoot } from '../lab/debian-root.ts'
import { runOk } from '../lab/run.ts'
import { until } from '../support/cluster.ts'
import { DebianHost } from '../support/debian-host.ts'
import { labFor } from '../support/e2e.ts'
import { ManualPage } from '../support/manual-page.ts'
import { builtPackages } from '../support/packages.ts'

const ROOT = resolve(import.meta.dirname, '../..')
const INSTALL_LIMIT_MS = 500_000
const PAGE = 'docs/start/install.md'

const isCheckout = existsSync(join(ROOT, '.git'))
t.test(
  'npm installs directly from a Git repository',
  { skip: !isCheckout && 'the source tree is not a Git checkout' },
  async t => {
    const dir = mkdtempSync(join(tmpdir(), 'skein-install-'))
    t.teardown(() => rmSync(dir, { recursive: true }))
    const page = new ManualPage(PAGE)
    const command = page.typed('npm install git+URL').replace('URL', `file://${dir}/skein.git`)
    const script = `git clone --quiet --bare "$1" "$2/skein.git"
      mkdir "$2/empty"; cd "$2/empty"; ${command}; ${page.typed('node_modules/.bin/skein')} --version`
    const shown = await runOk(['sh', '-ec', script, 'sh', ROOT, dir], {
      timeoutMs: INSTALL_LIMIT_MS,
    })
    t.match(shown, /\d+\.\d+\.\d+/)
  },
)

const SYSTEMS = [
  { version: '12', suite: DEBIAN_12, engine: '20' },
  { version: '13', suite: DEBIAN_13, engine: '26' },
] as const

for (const { version, suite, engine } of SYSTEMS)
  t.test(`Debian ${version}`, async t => {
    const root = await debianRoot([...DEPENDS, ...RECOMMENDS], line => t.comment(line), suite)
    const lab = await labFor(t, 'install', 1, { liveRestore: false, engine: [engine] })
    const [h1] = lab.hosts
    if (!h1) throw new Error('the lab has no hosts')
    const host = await DebianHost.on(h1, root, await builtPackages())
    t.equal(await host.run('. /etc/os-release; echo $VERSION_ID'), version)
    await t.test('apt also installs an engine and the tools', t => checkInstallation(t, host))
    await t.test('with the documented setting, containers survive an engine restart', t =>
      checkLiveRestore(t, host),
    )
  })

async function checkInstallation(t: Test, host: DebianHost): Promise<void> {
  const page = new ManualPage(PAGE)
  await host.run('echo \'APT::Install-Recommends "true";\' > /etc/apt/apt.conf.d/zz-default')
  await host.run(page.typed('apt install ./skein_*.deb'))
  for (const program of ['dockerd', 'docker', 'haproxy', 'rsync', 'restic', 'wg', 'wireguard-go'])
    t.match(await host.run(`command -v ${program}`), program)
  await host.untilUp()
  const findings = await host.run('skein doctor || true')
  t.match(findings, /^ok +engine/m)
  t.notMatch(findings, /^fault +(programs|kernel|engine)/m)
}

async function checkLiveRestore(t: Test, host: DebianHost): Promise<void> {
  const page = new ManualPage(PAGE)
  const h1 = host.host
  const setting = (): Promise<string> => h1.docker('info', '--format', '{{.LiveRestoreEnabled}}')
  t.equal(await setting(), 'false')
  await host.write('/etc/docker/daemon.json', page.block('json'))
  await host.run(page.typed('systemctl reload docker'))
  await until(
    async () => (await setting()) === 'true',
    10_000,
    () => 'the engine did not enable live restore',
  )
  const id = await h1.docker('run', '--detach', 'skein/tools:1', 'sleep', '1000')
  const startedAt = (): Promise<string> =>
    h1.docker('inspect', '--format', '{{.State.StartedAt}} {{.State.Running}}', id)
  const before = await startedAt()
  await host.run('systemctl restart docker')
  t.equal(await startedAt(), before)
}
