// Goal: this build's `upgrade --dry-run` names what its changed defaults affect in a cluster of the
// previous release, and nothing in a cluster that they do not affect.
// Method: that release's original build runs the daemons and creates the objects. The preview runs
// on the manager, and its `ssh` enters the worker's namespaces.
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { shellQuote } from '../../runtime/text.ts'
import { containersOf } from '../load/upgrade.ts'
import { unpackProgram } from '../released/program.ts'
import { PREVIOUS_RELEASE } from '../released/releases.ts'
import { Cluster } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { IMAGE, LabProject } from './kept-data/project.ts'

interface Report {
  readonly ChangedDefaults: readonly { readonly Change: string; readonly Objects: string[] }[]
  readonly NotChecked: readonly string[]
}

const lab = await labFor(t, 'defaults', 2)
const [h1, h2] = [lab.host('h1'), lab.host('h2')]
const released = await unpackProgram(PREVIOUS_RELEASE, h1.dir)
const cluster = await Cluster.up(lab, { members: 1, launcher: released })

// The hosts have the previous release installed as `skein`.
const bin = join(released, '../../dist')
symlinkSync(released, join(bin, 'skein'))
const enter = h2.command(['sh', '-c']).map(shellQuote).join(' ')
const ssh = `#!/bin/sh\n[ "$1" = root@${h2.address} ] && exec ${enter} "$2"\n`
writeFileSync(join(bin, 'ssh'), ssh, { mode: 0o755 })
const env = { PATH: `${bin}:${process.env['PATH']}:/usr/sbin:/sbin` }

const project = (name: string): LabProject => new LabProject(cluster, h1, name, env)
const site = project('site')
const old = (...args: string[]): Promise<string> => site.run(released, ...args)
const preview = (...flags: string[]): Promise<string> =>
  site.run(...cluster.command('upgrade', '--dry-run', ...flags))
const sleeper = { image: IMAGE, command: ['sleep', '100000'], stop_signal: 'SIGKILL' }
const quick = { update_config: { monitor: '100ms' } }

/** Reads the metrics like Prometheus, which leaves it to the server to close an idle connection. */
const scrape = (address: string): string[] => [
  process.execPath,
  '-e',
  `require('node:net').connect(9477, '${address}').resume()
    .write('GET /metrics HTTP/1.1\\r\\nHost: localhost\\r\\n\\r\\n')`,
]

t.test('one server that nothing affects', async t => {
  site.define({ web: { ...sleeper, restart: 'always', ports: ['8080:80'], deploy: quick } })
  await old('deploy')
  await site.run('curl', '-sf', '-H', 'Connection: close', 'http://127.0.0.1:9477/metrics')
  t.match(await site.run('iptables', '-S', 'DOCKER-USER'), 'connmark', "Skein's own rules exist")
  const text = await preview()
  t.comment(text)
  t.match(text, `1. h1 (leader): ${PREVIOUS_RELEASE.version}`)
  t.notMatch(text, 'Changed defaults')
  t.match(text, /\nNot checked:\n- Scrapers that have not/, 'the host and all objects were read')
})

t.test('a cluster that is affected', async t => {
  await cluster.startDaemon(h2)
  await cluster.join(h2, 'worker')
  const deploy = { ...quick, placement: { constraints: ['node.hostname==h1'] } }
  const service = (keys: object): object => ({ ...sleeper, deploy, ...keys })
  const data = { backup: { to: 's3:http://127.0.0.1:1/shop', every: '24h' } }
  const binding = { 'com.docker.network.bridge.host_binding_ipv4': '127.0.0.1' }
  const shop = project('shop')
  const file = {
    'x-skein': { checkpoint: true },
    services: {
      db: service({ volumes: ['data:/data'], pre_start: [{ command: ['true'] }] }),
      api: service({ ports: ['8081:80'], networks: ['private'], umask: '0027' }),
      worker: service({ networks: ['inner'], volumes: ['/state'] }),
      script: sleeper,
    },
    networks: { inner: { internal: true }, private: { driver_opts: binding } },
    volumes: { data: { 'x-skein': data } },
  }
  shop.write({ 'compose.yml': JSON.stringify(file) })
  const legacy = project('legacy')
  legacy.define({ app: service({ annotations: { a: 'b' }, ports: ['8082:80'] }) })
  const blog = project('blog')
  blog.write({
    Dockerfile: `FROM ${IMAGE}\nENV BLOG=1`,
    'compose.yml': JSON.stringify({
      'x-skein': { checkpoint: true },
      services: { app: service({ image: 'blog', build: '.', volumes: ['.:/app'] }) },
    }),
  })
  for (const each of [shop, legacy, blog]) await each.run(released, 'deploy')
  await old('token', 'create', '--role', 'viewer', 'traefik')
  await old('token', 'create', '--role', 'admin', 'ci')
  const rule = '-s 192.0.2.0/24 -j DROP'
  t.match(await h2.exec(['iptables', '-A', 'DOCKER-USER', ...rule.split(' ')]), { code: 0 })
  t.match(await lab.client.exec(scrape(h1.address), { timeoutMs: 90_000 }), { code: 0 })

  const before = await containersOf(lab.hosts)
  t.comment(await preview())
  // The notes on standard error follow the report.
  const [json = ''] = (await preview('--format', 'json')).split('\n')
  const { ChangedDefaults, NotChecked } = JSON.parse(json) as Report
  const objects = (change: string): string[] | undefined =>
    ChangedDefaults.find(({ Change }) => Change.includes(change))?.Objects.toSorted()
  const expected = {
    'DOCKER-USER': [`${rule} (on h2)`],
    Metrics: [`${lab.client.address} (on h1)`],
    'Label values': ['token traefik'],
    'DNS servers': ['service shop_worker'],
    password: ['volume shop_data'],
    builds: ['service blog_app'],
    host_binding_ipv4: ['service shop_api'],
    umask: ['service shop_api'],
    'stops before': ['service shop_db'],
    'code 0': ['service shop_script'],
    drain: ['service shop_script'],
    'restores no checkpoint': ['stack blog', 'stack shop'],
    'own directory': ['service blog_app'],
    pauses: ['volume shop_data'],
    'waits for its node': ['service shop_worker'],
  }
  for (const [change, names] of Object.entries(expected))
    t.strictSame(objects(change), names, change)
  t.match(objects('rejects'), [/^stack legacy: .*annotations/])
  t.match(objects('unencrypted')?.join(), /network ingress.*network shop_inner/)
  t.equal(ChangedDefaults.length, Object.keys(expected).length + 2, 'nothing else is affected')
  t.match(NotChecked.slice(0, 2), [/^Scrapers/, /^The Compose file of stack blog,/])
  t.strictSame(await containersOf(lab.hosts), before, 'no container has changed')
})
