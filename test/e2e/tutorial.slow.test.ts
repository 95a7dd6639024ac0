// Goal: docs/start/tutorial.md works as typed, from fresh hosts to a site that survives the loss of
// the host that has its database.
// Method: three fresh Debian 13 systems install the package, and the lab runs Debian 13's engine.
// Pebble replaces Let's Encrypt and the name servers, and the lab's ntfy and locally built images
// replace the public ones. The laptop is the lab's client host, whose curl verifies the site's
// certificate.
import { appendFileSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { DEPENDS, RECOMMENDS } from '../../deploy/package/debian.ts'
import { startNtfy } from '../lab/alerts/ntfy.ts'
import { DEBIAN_13, debianRoot } from '../lab/debian-root.ts'
import { startPebble } from '../lab/pebble.ts'
import { standIns } from '../lab/stand-ins.ts'
import { until } from '../support/cluster.ts'
import { DebianHost } from '../support/debian-host.ts'
import { labFor, subnetOf } from '../support/e2e.ts'
import { builtPackages } from '../support/packages.ts'
import { followPage } from '../support/walkthrough/follow.ts'
import { missingLines } from '../support/walkthrough/output.ts'
import { replying } from '../support/walkthrough/replies.ts'
import { Terminal } from '../support/walkthrough/terminal.ts'
import { curl } from './examples/project.ts'

const PAGE = 'docs/start/tutorial.md'
const SITE = 'blog.example.com'
const MANAGERS = 'managers.example.com'
const OLD_IMAGE = 'wordpress:6-php8.2-apache'
const NEW_IMAGE = 'wordpress:6-php8.3-apache'
const PASSWORD = 'correct-horse-battery'
const FAILOVER_MS = 360_000
/** The snapshot IDs and the fingerprint that the page shows. */
const EXAMPLE_VALUES = /5150feb1|0e2954d7|87:E3:A7:D3/
const HOME = '/home/bob'
const SITE_ROOT = `${HOME}/root.pem`
/** Restores Debian's default for recommended packages, and registers the lab's engine with dpkg. */
const PREPARE_APT = `echo 'APT::Install-Recommends "true";' > /etc/apt/apt.conf.d/zz-recommends
  mkdir -p /tmp/engine/DEBIAN
  printf 'Package: docker-ce\\nVersion: 1\\nArchitecture: all\\nMaintainer: lab\\nDescription: engine\\n' > /tmp/engine/DEBIAN/control
  dpkg-deb --build /tmp/engine && dpkg -i /tmp/engine.deb`

const log = (line: string): void => t.comment(line)
const root = await debianRoot([...DEPENDS, ...RECOMMENDS], log, DEBIAN_13)
const packages = await builtPackages()
const lab = await labFor(t, 'tutorial', 3, {
  engine: ['26'],
  archive: (await standIns(log)).archive,
})
const pebble = await startPebble({ version: '2.6', host: lab.client, dnsPort: 53 })
t.teardown(() => pebble.stop())
const ntfy = await startNtfy(lab.client)
t.teardown(() => ntfy.stop())

const addresses = lab.hosts.map(host => host.address)
await pebble.addAddresses(SITE, addresses)
for (const host of [...lab.hosts, lab.client])
  appendFileSync(join(host.dir, 'etc/hosts'), addresses.map(ip => `${ip} ${SITE}\n`).join(''))
lab.client.disk.write(SITE_ROOT, await pebble.issuingRoot())

const systems = await Promise.all(
  lab.hosts.map(async host => {
    for (const image of [OLD_IMAGE, NEW_IMAGE])
      await host.docker('tag', 'wordpress:6-apache', image)
    const system = await DebianHost.on(host, root, packages, { withEngineData: true })
    await system.run(PREPARE_APT)
    await system.write('/etc/resolv.conf', `nameserver ${lab.client.address}\n`)
    await system.write('/etc/pebble.pem', pebble.rootPem)
    return system
  }),
)
const [h1, h2, h3] = systems as [DebianHost, DebianHost, DebianHost]
const terminalOn = (system: DebianHost): Terminal => new Terminal(script => system.exec(script))
const terminals = {
  h1: terminalOn(h1),
  h2: terminalOn(h2),
  h3: terminalOn(h3),
  laptop: new Terminal(
    script => lab.client.exec(['bash', '-c', script], { timeoutMs: 180_000 }),
    `cd ${HOME}; ln -s ${packages}/skein-*.tgz .; unset XDG_CONFIG_HOME \${!npm_@}
    export HOME=${HOME} npm_config_prefix=${HOME} npm_config_offline=true PATH=${HOME}/bin:$PATH
    export CURL_CA_BUNDLE=${SITE_ROOT} no_proxy='*'`,
  ),
}

function adapt(text: string): string {
  // The lab has no package mirror. Its package lists and dependencies are already downloaded.
  if (text.startsWith('apt update')) return text.replace('apt update && ', '')
  if (text.startsWith('skein certificate enable'))
    return `${text} --directory ${pebble.directoryUrl} --root /etc/pebble.pem`
  if (text.startsWith('skein user create'))
    return replying(text, { 'password:': PASSWORD, 'confirm password:': PASSWORD })
  if (text.startsWith('skein login'))
    return replying(text, { '[y/N]': 'y', 'Username:': 'bob', 'Password:': PASSWORD })
  if (text.startsWith('skein alert channel create')) return `${text} --allow-http`
  return text.replace(EXAMPLE_VALUES, '…').replace('https://ntfy.sh', ntfy.url)
}

const browse = (path: string, fields: Readonly<Record<string, string>> = {}): Promise<string> => {
  const form = Object.entries(fields).flatMap(field => ['--data-urlencode', field.join('=')])
  return curl(lab, '--noproxy', '*', '--cacert', SITE_ROOT, ...form, `https://${SITE}${path}`)
}

/** Returns the hosts whose engine runs a container of the service, with the container's image. */
async function running(service: string): Promise<{ system: DebianHost; image: string }[]> {
  const flags = ['--filter', `label=io.skein.service.name=${service}`, '--format', '{{.Image}}']
  const lists = systems.map(async system => {
    const image = (await system.host.alive()) ? await system.host.docker('ps', ...flags) : ''
    return image === '' ? [] : [{ system, image }]
  })
  return (await Promise.all(lists)).flat()
}

t.test('the tutorial works as typed', { timeout: 0 }, async t => {
  const runsImage = (image: string) => async (): Promise<void> => {
    const images = (await running('blog_wordpress')).map(each => each.image)
    t.strictSame(images, [image])
  }
  let lostAddress = ''
  let topic = ''
  const events = {
    async 'install WordPress'() {
      const installer = '/wp-admin/install.php'
      await until(
        async () => (await browse(installer)).includes('weblog_title'),
        60_000,
        () => h1.run(`skein route why ${SITE} || true`),
      )
      await browse(`${installer}?step=2`, {
        weblog_title: 'My blog',
        user_name: 'admin',
        admin_email: 'admin@example.com',
        admin_password: PASSWORD,
        admin_password2: PASSWORD,
      })
    },
    async 'no backup has failed'() {
      const history = await h1.run('skein events --since 1h --until 0s --filter type=volume')
      t.match(history, 'volume backup blog_data')
      t.notMatch(history, 'backup-failed')
    },
    async 'change the title'() {
      const [database] = await running('blog_db')
      const sql = "UPDATE wp_options SET option_value = 'Oops' WHERE option_name = 'blogname'"
      const client = `mariadb -h 127.0.0.1 -u wordpress -p$MARIADB_PASSWORD wordpress -e "${sql}"`
      const id = await database?.system.host.docker('ps', '-q', '--filter', 'name=blog_db')
      await database?.system.host.docker('exec', id ?? '', 'sh', '-c', client)
    },
    'the new image runs': runsImage(NEW_IMAGE),
    'the old image runs': runsImage(OLD_IMAGE),
    async 'bob has only his role'() {
      t.equal((await terminals.laptop.type('skein service logs --tail 1 blog_db')).code, 0)
      const { code, output } = await terminals.laptop.type(
        'skein node update --availability drain h1',
      )
      t.not(code, 0)
      t.match(output, /permission denied/)
    },
    async 'power off the host of the database'() {
      topic = (await terminals.h1.type('basename $(cat alerts.url)')).output.trim()
      const [{ system: lost } = { system: h1 }] = await running('blog_db')
      await lost.host.kill()
      if (lost === h1) terminals.h1 = terminals.h2
      lostAddress = lost.host.address
    },
    async 'the alert arrives'() {
      const page = readFileSync(join(import.meta.dirname, '../..', PAGE), 'utf8')
      const [, shown = ''] = /the alert arrives -->\n```text\n([^`]+)/.exec(page) ?? []
      const { message } = await until(
        async () => (await ntfy.messages(topic)).find(each => each.message.includes(' is down')),
        60_000,
        async () => (await terminals.h1.type('skein alert ls')).output,
      )
      t.comment(message)
      t.match(shown, 'CRITICAL')
      t.strictSame(missingLines(shown.split('\n'), message), [])
    },
    'wait for the failover': () =>
      until(
        async () => {
          const services = await Promise.all(['blog_db', 'blog_wordpress'].map(running))
          return services.every(containers => containers.length > 0)
        },
        FAILOVER_MS,
        async () => (await terminals.h1.type('skein why blog_db')).output,
      ),
  }
  await followPage(t, PAGE, {
    subnet: subnetOf('tutorial'),
    terminals,
    events,
    adapt,
  })
  t.equal((await running('blog_db')).length, 1, 'the database runs on a remaining host')
  t.equal(pebble.orders(), 1, 'one certificate was ordered')

  // The lost host comes first, and drops packets silently like a host behind a router.
  const managers = [...new Set([lostAddress, ...addresses])].map(ip => `${ip} ${MANAGERS}\n`)
  appendFileSync(join(lab.client.dir, 'etc/hosts'), managers.join(''))
  const { output } = await terminals.h1.type('skein token create --role viewer by-name')
  const listing = await terminals.laptop.type(
    `ip neighbor replace ${lostAddress} lladdr 02:00:00:00:00:01 dev eth0 nud permanent && ` +
      `SKEIN_HOST=https://${MANAGERS} SKEIN_TOKEN=${/SKNUSR\S+/.exec(output)?.[0]} ` +
      'timeout -s KILL 30 skein service ls',
  )
  t.match(listing, { code: 0, output: /blog_db/ }, 'a name for all managers survives the loss')
})
