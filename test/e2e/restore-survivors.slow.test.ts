// Goal: a site that spans surviving hosts keeps working while they rejoin a restored cluster.
// Method: h2 runs the web server, and h3 its database and a container newer than the backup. The
// manager h1 is lost, and h4 restores the backup.
import t from 'tap'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const cluster = await clusterFor(t, 'survivors', { hosts: 4, members: 3, managers: 1 })
const [h1, h2, h3, h4] = cluster.lab.hosts as readonly [Host, Host, Host, Host]
const HTTPD = 'mkdir /www; echo rows > /www/index.html; exec httpd -f -p 80 -h /www'

function create(name: string, host: Host, ...options: string[]): Promise<string> {
  const where = ['--name', name, '--constraint', `node.hostname==${host.name}`]
  const image = ['--stop-signal', 'KILL', 'skein/tools:1', 'sh', '-c', HTTPD]
  return cluster.run(h1, 'service', 'create', ...where, ...options, ...image)
}

async function rejoin(host: Host, role: 'manager' | 'worker') {
  const token = await cluster.token(role, h4)
  return cluster.skein(host, 'swarm', 'join', '--rejoin', '--token', token, h4.address)
}

await t.test('survivors that share a network connect together', async t => {
  const file = `${h4.dir}/cluster.bak`
  await cluster.run(h1, 'network', 'create', 'shop')
  await create('db', h3, '--network', 'shop')
  await create('web', h2, '--network', 'shop', '--publish', '8080:80')
  await cluster.run(h1, 'cluster', 'backup', file)
  await create('newer', h3)
  const web = await h2.docker('ps', '-q', '--filter', 'label=io.skein.service.name=web')
  const site = async (): Promise<string> => {
    const query = await h2.exec(['docker', 'exec', web, 'sh', '-c', 'timeout 3 wget -qO- db'])
    const page = await h4.exec(['curl', '-sm', '3', `${h3.address}:8080`])
    return `${query.stdout.trim()} ${page.stdout.trim()}`
  }
  t.equal(await site(), 'rows rows', 'before the restore')
  await h1.kill()
  await cluster.startDaemon(h4)
  await cluster.run(h4, 'cluster', 'restore', file, '--advertise-addr', h4.address)

  t.match(await rejoin(h2, 'manager'), { code: 0, stderr: /is waiting for .*h3/ })
  t.equal(await site(), 'rows rows', 'before h3 is checked')
  t.match(await rejoin(h3, 'worker'), { code: 1, stderr: 'skein.restore-hold' })
  t.equal(await site(), 'rows rows', 'while h3 is held')
  const status = async () => (await cluster.skein(h4, 'status')).stdout.replace(/\s+/g, ' ')
  await until(async () => (await status()).includes('is waiting for h3 to'), 60_000, status)
  await cluster.run(h4, 'node', 'update', '--label-rm', 'skein.restore-hold', 'h3')
  t.equal(await site(), 'rows rows', 'after h3 is released')

  t.match(await rejoin(h3, 'worker'), { code: 0 })
  const nodes = () => cluster.run(h4, 'node', 'ls')
  await until(async () => (await nodes()).match(/Ready/g)?.length === 3, 60_000, nodes)
  await until(async () => (await site()) === 'rows rows', 10_000, site)
})
