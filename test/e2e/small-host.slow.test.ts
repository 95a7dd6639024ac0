// Goal: a one-node cluster on a host with 512 MB deploys, serves and backs up a small site.
// Method: limit the cgroup of the engine, daemon, proxy, CLI, restic and containers. The lab shares
// the kernel and the programs' cached files with this machine, so the limit leaves room for them.
import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'

const MIB = 2 ** 20
const LIMIT_MIB = 512 - 160
const SITE = `services:
  web:
    image: skein/tools:1
    command: [sh, -c, 'mkdir /site && echo hello > /site/index.html && exec httpd -f -h /site']
    deploy: { replicas: 2 }
    x-skein: { routes: ['shop.test:80,tls=off'] }
  db:
    image: skein/redis:7
    volumes: ['data:/data']
volumes: { data: {} }
`

await ensurePackages(['haproxy', 'restic'], line => t.comment(line))
// The runner makes Go programs trade memory for speed.
delete process.env['GOGC']
const lab = await labFor(t, 'small-host', 1, { memoryMiB: { h1: LIMIT_MIB } })
const h1 = lab.host('h1')
// As LXC does, show the host's size instead of this machine's.
h1.disk.write('/srv/meminfo', 'MemTotal: 480000 kB\nMemFree: 200000 kB\nMemAvailable: 200000 kB\n')
await h1.exec(['mount', '--bind', '/srv/meminfo', '/proc/meminfo'])
const cluster = await Cluster.up(lab)
// A positive score stands in for the daemon's negative one, which requires privileges.
writeFileSync(`/proc/${cluster.daemonPid(h1)}/oom_score_adj`, '3')

async function skein(line: string): Promise<string> {
  const argv = cluster.command(...line.split(' '))
  const { code, stdout, stderr } = await h1.exec(argv, { cwd: '/srv/shop', timeoutMs: 120_000 })
  if (code !== 0) throw new Error(`skein ${line} exited with ${code}: ${stderr}${stdout}`)
  return stdout
}

async function isServed(): Promise<boolean> {
  const argv = ['curl', '-s', '--noproxy', '*', '-H', 'Host: shop.test', `http://${h1.address}/`]
  return (await cluster.lab.client.exec(argv)).stdout === 'hello\n'
}

t.test('deploys, serves and backs up a site without running out of memory', async t => {
  let peakBytes = 0
  const timer = setInterval(() => (peakBytes = Math.max(peakBytes, h1.memory().residentBytes)), 50)
  t.teardown(() => clearInterval(timer))
  h1.disk.write('/srv/shop/compose.yaml', SITE)
  await skein('deploy')
  await until(isServed, 30_000, () => 'the site is not served')
  t.comment(`serving: ${Math.round(h1.memory().residentBytes / MIB)} MiB`)
  const containers = await h1.docker('ps', '-q')
  const db = await h1.docker('ps', '-q', '--filter', 'name=shop_db')
  for (let file = 0; file < 20; file++) h1.disk.write(`/srv/uploads/${file}`, randomBytes(5 * MIB))
  await h1.docker('cp', h1.disk.locate('/srv/uploads'), `${db}:/data`)
  h1.disk.mkdir('/mnt/backups')
  let isBackingUp = true
  const requests = async (): Promise<number> => {
    let failed = 0
    const request = async (): Promise<boolean> => {
      if (!(await isServed())) failed++
      return !isBackingUp
    }
    await until(request, 150_000, () => 'the backup has not finished')
    return failed
  }
  const backup = skein('volume backup shop_data --to /mnt/backups').finally(
    () => (isBackingUp = false),
  )
  const [failed] = await Promise.all([requests(), backup])
  t.equal(failed, 0)
  t.equal(h1.disk.list('/mnt/backups/shop_data/snapshots').length, 1)
  t.equal(await h1.docker('ps', '-q'), containers)
  t.equal(h1.memory().systemKills, 0)
  t.match(await skein('status'), 'No problems')
  t.comment(`peak: ${Math.round(peakBytes / MIB)} MiB of ${LIMIT_MIB}`)
})

t.test("the proxy has the daemon's OOM score, even if an earlier daemon started it", async t => {
  const master = Number((await h1.exec(['cat', '/run/skein/proxy.pid'])).stdout)
  const read = (path: string): string => readFileSync(`/proc/${path}`, 'utf8').trim()
  const pids = [master, ...read(`${master}/task/${master}/children`).split(' ')]
  const scores = (): string => [...new Set(pids.map(pid => read(`${pid}/oom_score_adj`)))].join()
  t.equal(scores(), '3')
  await cluster.stopDaemon(h1)
  const daemon = await cluster.startDaemon(h1)
  const best = String(Math.min(3, Number(read(`${daemon}/oom_score_adj`))))
  await until(
    async () => scores() === best,
    5_000,
    () => `the proxy has the scores ${scores()}`,
  )
})
