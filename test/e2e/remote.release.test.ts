// Goal: `skein upgrade` upgrades a cluster from the previous release to this build over SSH, and
// `skein host add` installs a fresh host. Both the npm and the Debian installations are then
// upgraded to another build of the same version.
// Method: runs the manual's commands on fresh Debian systems with systemd. The previous release is
// installed in the npm layout, as its manual describes. The "next" build is the current one with a
// different build ID.
import t from 'tap'
import { DEPENDS, RECOMMENDS } from '../../deploy/package/debian.ts'
import { VERSION } from '../../daemon/version.ts'
import { debianRoot } from '../lab/debian-root.ts'
import type { Host } from '../lab/lab.ts'
import { PREVIOUS_RELEASE, releaseFile } from '../released/releases.ts'
import { DebianHost } from '../support/debian-host.ts'
import { labFor } from '../support/e2e.ts'
import { ManualPage } from '../support/manual-page.ts'
import { builtPackages, renamedPackage } from '../support/packages.ts'

const PREVIOUS = releaseFile(PREVIOUS_RELEASE.commit, 'program.tar.xz')
/** A systemd unit that an operator has customized. */
const UNIT = `[Service]
ExecStart=/usr/bin/env skein daemon --log-level warn
[Install]
WantedBy=multi-user.target
`

const installing = new ManualPage('docs/start/install.md')
const page = new ManualPage('docs/operations/upgrade.md')
const root = await debianRoot([...DEPENDS, ...RECOMMENDS], line => t.comment(line))
const packages = await builtPackages()
const lab = await labFor(t, 'remote', 3)
const [h1, h2, h3] = lab.hosts as readonly [Host, Host, Host]
const [first, second, third] = (await Promise.all(
  lab.hosts.map(host => DebianHost.on(host, root, packages)),
)) as [DebianHost, DebianHost, DebianHost]
const key = await first.run(`mkdir -p .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
  printf 'StrictHostKeyChecking no\\nLogLevel ERROR\\n' > .ssh/config; cat .ssh/id_ed25519.pub`)
await Promise.all([second.startSshd(key), third.startSshd(key)])
const container = (): Promise<string> =>
  h2.docker('ps', '-q', '--no-trunc', '--filter', 'label=io.skein.service.name=web')
const upgradeOrderFrom = (version: string): RegExp =>
  new RegExp(String.raw`1\. h1 \(leader\): ${version} .*\n2\. h2 \(worker\): ${version} `)

t.test('upgrades the previous release to this version', async t => {
  const installPreviousRelease = async (host: DebianHost): Promise<void> => {
    await host.addNode()
    await host.run(`apt install ${DEPENDS.join(' ')}`)
    await host.outside(`mkdir ${host.files}/usr/lib/node_modules/skein
        tar -xf ${PREVIOUS} -C ${host.files}/usr/lib/node_modules/skein`)
    await host.run('ln -s ../lib/node_modules/skein/deploy/skein /usr/bin/skein')
    await host.write('/etc/systemd/system/skein.service', UNIT)
    await host.run('systemctl enable --now skein')
    await host.untilUp()
  }
  await Promise.all([first, second].map(installPreviousRelease))
  await first.run(`skein swarm init --advertise-addr ${h1.address}`)
  const token = await first.run('skein swarm join-token -q worker')
  await second.run(`skein swarm join --token ${token} ${h1.address}:2377`)
  const place = '--constraint node.hostname==h2 --publish 8080:80'
  await first.run(`skein service create --name web ${place} skein/tools:1 web`)
  const before = await container()

  await first.run(page.typed('tar -xf skein-*.tar.xz'))
  const check = page.typed('skein-*/lib/skein/deploy/skein upgrade --dry-run --verify')
  await second.run('mv /usr/sbin/conntrack .')
  t.match(
    await first.run(`${check} --ssh-user admin || true`),
    /h2: missing dependencies: conntrack; run: apt install conntrack/,
  )
  await second.run('mv conntrack /usr/sbin')
  const checked = await first.run(check)
  t.match(checked, /can read the cluster state \(index \d+\): .*2 nodes, 1 service/)
  t.match(checked, upgradeOrderFrom(PREVIOUS_RELEASE.version))
  t.match(
    await first.run(page.typed('skein-*/lib/skein/deploy/skein upgrade')),
    /All reachable nodes/,
  )
  t.match(await first.run(check), /All nodes are already running/)
  t.equal(await container(), before, 'the container kept running')
  t.match(await second.run('ps -o args= $(systemctl show -P MainPID skein)'), /log-level warn/)
  t.match(
    await first.run(page.typed('skein upgrade --finish')),
    /All features of this version are now available/,
  )
})

t.test('adds a fresh host, and upgrades all nodes to another build', async t => {
  const add = installing.typed('skein host add root@10.0.0.4').replace('10.0.0.4', h3.address)
  const added = await first.run(`${add} --package skein_*.deb`)
  t.match(added, /^Installing dependencies on .*libatomic1.* nftables[^]*Node h3 is ready\.$/)
  t.match(await third.run('haproxy -v'), /^HAProxy version/)
  await renamedPackage(packages, h1.dir, VERSION)
  await first.outside(`cp -a ${h1.dir}/next ${h1.dir}/next.deb ${first.files}/root`)
  const next = 'next/usr/lib/skein/deploy/skein upgrade --ssh-user admin'
  await second.run('mv /etc/sudoers.d/admin .')
  t.match(
    await first.run(`${next} || true`),
    /h2: .*admin is not root and cannot run sudo.*\n.*h3: Skein is installed as a Debian package/,
  )
  t.notMatch(await first.run('skein version'), /Build: +next/, 'no host was changed')
  await second.run('mv admin /etc/sudoers.d')
  t.match(await first.run(`${next} --package next.deb`), /All reachable nodes are running/)
  for (const host of [first, second, third])
    t.match(await host.run('skein version'), /Server:\n Version: .*\n Build: +next/)
  t.equal(await third.run("dpkg-query -W -f '${Skein-Build}' skein"), 'next')
  t.match(await third.outside('curl -sf -m 9 http://127.0.0.1:8080/cgi-bin/whoami'), /host=/)
})

t.test('every command on the page was run', async t => t.same(page.left(), []))
