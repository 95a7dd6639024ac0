// Goal: each package installs on a fresh Debian 12 with the manual's commands, runs a service,
// keeps its configuration and containers across an upgrade, and leaves nothing behind after a
// purge. The daemon still starts if the host loses power during an upgrade.
// Method: lab hosts boot a separate Debian root file system with its systemd. The "next" version is
// the current build with a different version number.
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t, { type Test } from 'tap'
import { DEPENDS, RECOMMENDS } from '../../deploy/package/debian.ts'
import { debianRoot } from '../lab/debian-root.ts'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { DebianHost } from '../support/debian-host.ts'
import { labFor } from '../support/e2e.ts'
import { ManualPage } from '../support/manual-page.ts'
import { builtPackages, renamedPackage } from '../support/packages.ts'

const NEWER = '0.99.0'
const page = new ManualPage('docs/start/install.md', ['As a container', 'More hosts by ssh'])
const UNIT_STATE = 'systemctl is-active skein && systemctl is-enabled skein'
const PROXY_PID = 'systemctl show skein-proxy -p MainPID --value'
const CHECKERS = "pgrep -af '[c]heck-passwords' || true"
/** Prints the setting that needrestart would find for the daemon's unit. */
const RESTARTED_BY_APT = `perl -e 'do "/etc/needrestart/conf.d/skein.conf";
  print $nrconf{override_rc}{$_} for grep { "skein.service" =~ $_ } keys %{$nrconf{override_rc}}'`
// A task is reported as running slightly before its server is listening.
const CURL = 'curl -sf -m 9 --retry 60 --retry-all-errors --retry-delay 1'
const USER = 'ada:$2y$05$abcdefghijklmnopqrstuubu/A6pxK.QBYYBGHElREFLjR3eHYgkK'
const GET_ROUTE = `${CURL} -u ada:pässword:1 -H 'Host: shop.test' http://127.0.0.1/cgi-bin/whoami`
const TOOLS = page.typed(
  'apt install iproute2 nftables iptables conntrack iputils-ping util-linux procps kmod',
)

const root = await debianRoot([...DEPENDS, ...RECOMMENDS], line => t.comment(line))
const packages = await builtPackages()
const lab = await labFor(t, 'packages', 3)
const [h1, h2, h3] = lab.hosts as readonly [Host, Host, Host]
const boot = (host: Host): Promise<DebianHost> => DebianHost.on(host, root, packages)
const [forDeb, forTarball, forNpm] = await Promise.all([
  boot(h1),
  boot(h2),
  boot(h3),
  renamedPackage(packages, h1.dir, NEWER),
])
const next = join(h1.dir, 'next.deb')

// The three hosts are independent, and spend much of their time waiting.
t.jobs = 3
const ofDeb = t.test(
  'the Debian package installs the required tools and starts the daemon',
  async t => {
    const host = forDeb
    t.equal(await host.run('command -v node ip nft conntrack || true'), '', 'the system is fresh')
    await host.run(page.typed('apt install ./skein_*.deb'))
    const container = await runsService(t, host)
    t.equal(await host.run(RESTARTED_BY_APT), '0')
    const before = await host.run('skein version | head -4')
    await host.run('echo "log-level: warn" >> /etc/skein/skein.yml')
    await host.outside(`cp ${next} ${host.files}/root`)

    const proxy = await servesRoute(t, host)

    await host.run('dpkg --unpack next.deb; rm /usr/lib/skein/dist/daemon/chunk-*')
    await startsAgain(t, host, 'power lost while the files are replaced')
    t.equal(await host.run('skein version | head -4'), before)
    await host.run('dpkg -i next.deb')
    await host.untilUp()
    t.match(await host.run('skein version'), new RegExp(`Server:?\n Version: +${NEWER}`))
    t.match(await host.run('cat /etc/skein/skein.yml'), /log-level: warn/)
    t.equal(await containerOf(h1), container, 'the container kept running')
    t.equal(await host.run(PROXY_PID), proxy, 'the proxy kept running')

    const checker = await upgradedChecker(host)
    await host.run('systemctl stop skein; systemctl kill --signal KILL skein-proxy')
    t.match(await host.outside(GET_ROUTE), /host=/, 'the proxy restarts without the daemon')
    t.equal(await host.run(CHECKERS), checker, 'the password checker kept running')
    await host.run('systemctl start skein')
    await host.untilUp()
    await host.run('skein swarm leave --force')
    t.equal(await host.run(`${PROXY_PID}; ls /run/skein/proxy`), '0', 'leaving stops the proxy')
    const checkers = (): Promise<string> => host.run(CHECKERS)
    await until(async () => (await checkers()) === '', 30_000, checkers)
    await host.run(page.typed('apt remove skein'))
    t.match(await host.run('cat /etc/skein/skein.yml'), /log-level: warn/)
    t.equal(await host.run(`${UNIT_STATE} || true`), 'inactive')
    await host.run('apt install ./next.deb')
    t.equal(await host.run(UNIT_STATE), 'active\nenabled', 'a reinstallation starts the daemon')
    await host.run(page.typed('apt purge skein'))
    t.equal(await host.left(), '')
  },
)

const ofTarball = t.test(
  'the tarball installer reports missing tools, and the daemon uses the bundled Node.js',
  async t => {
    const host = forTarball
    await host.run('apt-get install -y xz-utils')
    const install = page.typed('tar -xf skein-*.tar.xz && cd skein-*/ && ./install.sh')
    const refused = await host.run(`${install} || true`)
    t.match(refused, /not found: libatomic\.so\.1 ip bridge nft .*modprobe/, 'all in one message')
    const [command = ''] = /apt install .*/.exec(refused) ?? []
    await host.run(command)
    t.match(await host.run('cd skein-*/; ./install.sh --dry-run'), /^\+ mv -T .*\/bin\/skein$/m)
    t.equal(await host.left(), '', 'a dry run changes nothing')
    t.match(await host.run(install), /skein swarm init/)
    t.match(await host.run('wg --version'), 'wireguard-tools')
    t.equal(await host.run(RESTARTED_BY_APT), '0')
    // The systemd unit is enabled, so each restart below simulates a boot after a power failure.
    const container = await runsService(t, host)
    await host.run('echo "log-level: warn" >> /etc/skein/skein.yml')

    const script = readFileSync(resolve(import.meta.dirname, '../../deploy/package/install.sh'))
    await host.write('/root/cut.sh', cutShort(script.toString()))
    await host.run('mv cut.sh skein-*/')
    for (const last of ['cp -a', 'sync', 'mv -T', 'systemctl daemon-reload']) {
      await host.run(`LAST="${last}" skein-*/cut.sh || true`)
      await startsAgain(t, host, `power lost after ${last}`)
    }
    t.notMatch(await host.run(install), /swarm init/, 'an upgrade does not suggest a new cluster')
    await host.untilUp()
    t.match(await host.run('cat /etc/skein/skein.yml'), /log-level: warn/)
    t.equal(await containerOf(h2), container, 'the container kept running')
    await host.run('skein service rm web; skein swarm leave --force')
    await host.run(`cd skein-*/; ${page.typed('./install.sh --uninstall')}`)
    t.match(await host.run('cat /etc/skein/skein.yml'), /log-level: warn/)
    await host.run(`cd skein-*/; ${page.typed('./install.sh --uninstall --purge')}`)
    t.equal(await host.left(), '')
  },
)

const ofNpm = t.test('the npm package runs on an existing Node.js installation', async t => {
  const host = forNpm
  await host.run('apt install libatomic1')
  await host.addNode()
  await host.run(TOOLS)
  await host.run(page.typed('npm install -g ./skein-*.tgz'))
  await host.run(page.typed('groupadd --system --force skein'))
  await host.run(page.typed('useradd --system --shell /usr/sbin/nologin skein-proxy'))
  await host.run(page.typed('cp "$(npm root -g)"/skein/deploy/systemd/skein* /etc/systemd/system/'))
  await host.run(page.typed('systemctl enable --now skein'))
  const container = await runsService(t, host)
  await host.run('npm install -g ./skein-*.tgz; systemctl restart skein; skein info')
  await host.untilUp()
  t.match(await host.run('skein version'), `Node.js: ${process.versions.node}`)
  t.equal(await containerOf(h3), container, 'the container kept running')
  await host.run('skein service rm web; skein swarm leave --force')
  await host.run(page.typed('systemctl disable --now skein'))
  await host.run(page.typed('npm uninstall -g skein'))
  await host.run('rm -r /etc/systemd/system/skein* /var/lib/skein /run/skein')
  t.equal(await host.left(), '')
})

t.test('every command on the page was run', async t => {
  await Promise.all([ofDeb, ofTarball, ofNpm])
  t.same(page.left(), [])
})

/**
 * Starts a single-node cluster and a service that listens on a published port.
 * @returns the ID of the service's container
 */
async function runsService(t: Test, host: DebianHost): Promise<string> {
  await host.untilUp()
  t.notMatch(await host.run('skein doctor || true'), /^fault +(programs|kernel|engine)/m)
  t.equal(
    await host.run('systemctl show skein -p OOMScoreAdjust -p OOMPolicy | sort'),
    'OOMPolicy=continue\nOOMScoreAdjust=-900',
  )
  const asAlice = 'HOME=/home/alice setpriv --reuid alice --regid alice --init-groups skein info'
  t.match(await host.run(`useradd alice; ${asAlice} || true`), /permission denied[^]*usermod -aG/)
  const addUser = page.typed('sudo usermod -aG skein $USER')
  await host.run(`USER=alice; ${addUser}; ${asAlice}`)
  t.equal(await host.run('stat -c %G:%a /run/skein/*.sock | uniq'), 'skein:660')
  await host.run(`skein swarm init --advertise-addr ${host.host.address}`)
  await host.run('skein service create --name web --publish 8080:80 skein/tools:1 web')
  t.match(await host.outside(`${CURL} http://127.0.0.1:8080/cgi-bin/whoami`), /host=/)
  return containerOf(host.host)
}

/**
 * Serves a route. The proxy first gets a port that is in use, then a free one, and then a third
 * one, which requires a reload.
 * @returns the ID of the proxy's master process
 */
async function servesRoute(t: Test, host: DebianHost): Promise<string> {
  await host.run(`apt install haproxy; systemctl start ssh
    skein proxy update --http-port 22
    skein service create --detach --name shop --route 'shop.test:80,tls=off,basic_auth=${USER}' skein/tools:1 web`)
  const status = (): Promise<string> => host.run('skein proxy status || true')
  await until(async () => /port 22 is in use by sshd/.test(await status()), 30_000, status)
  await host.run('skein proxy update --http-port 81')
  await host.outside(GET_ROUTE.replace('127.0.0.1', '127.0.0.1:81'))
  const pid = await host.run(PROXY_PID)
  await host.run('skein proxy update --http-port 80')
  t.match(await host.outside(GET_ROUTE), /host=/)
  t.equal(await host.run(PROXY_PID), pid, 'a reload keeps the master process')
  t.match(await host.run(`ps -o user:16=,nice= --ppid ${pid}`), /^skein-proxy +0/)
  return pid
}

/** Waits until the new daemon has replaced the password checker, and returns its process. */
async function upgradedChecker(host: DebianHost): Promise<string> {
  const checkers = (): Promise<string> => host.run(CHECKERS)
  const isUpgraded = (list: string): boolean => /^\d+ \/usr\/lib\/skein\/.*$/.test(list)
  await until(async () => isUpgraded(await checkers()), 60_000, checkers)
  return checkers()
}

const containerOf = (host: Host): Promise<string> =>
  host.docker('ps', '-q', '--no-trunc', '--filter', 'label=io.skein.service.name=web')

/** Kills the daemon and starts it again, to simulate a reboot. */
async function startsAgain(t: Test, host: DebianHost, when: string): Promise<void> {
  await host.run('systemctl kill --kill-who main --signal KILL skein; systemctl restart skein')
  await host.untilUp()
  await until(
    async () => /^\S+ .*Ready/m.test(await host.run('skein node ls')),
    60_000,
    () => `the node is not ready: ${when}`,
  )
  t.pass(when)
}

/**
 * Returns a version of install.sh that kills itself right after running the first step whose text
 * starts with $LAST.
 */
const cutShort = (script: string): string =>
  script.replace(/^run\(\) .*$/m, 'run() { "$@"; case "$*" in "$LAST"*) kill -9 $$ ;; esac; }')
