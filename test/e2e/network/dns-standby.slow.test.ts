// Goal: names keep resolving on a single host while its daemon is away, and no process is left
// once they are not needed.
// Method: a client in a container's namespace queries a service name and a forwarded name without
// pause, while the daemon stops and starts. The first daemon's files are deleted before it stops.
import { cpSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t from 'tap'
import { Cluster } from '../../support/cluster.ts'
import { labFor } from '../../support/e2e.ts'
import { containerOn, eventually } from '../isolation/containers.ts'

const UPSTREAM = `const socket = dgram.createSocket("udp4").bind(53, process.argv[1])
socket.on("message", (query, { port, address }) => {
  const head = query.subarray(0, query.indexOf(0, 12) + 5)
  head.write("81800001000100000000", 2, "hex")
  socket.send([head, Buffer.from("c00c00010001000000000004c0000201", "hex")], port, address)
})`
/** Queries at least once, and for as long as the file exists. Prints the errors. */
const CLIENT = `const [, server, file] = process.argv
async function main() {
  if (file) fs.writeFileSync(file, "")
  do for (const name of ["web", "outside.test"]) {
    const resolver = new dns.promises.Resolver({ timeout: 2000, tries: 2 })
    resolver.setServers([server])
    await resolver.resolve4(name).catch(error => console.log(error.message))
    await new Promise(resume => setTimeout(resume, 2))
  } while (file && fs.existsSync(file))
}
main()`

const lab = await labFor(t, 'dns-standby', 1)
const host = lab.host('h1')
const installed = join(host.dir, 'installed')
for (const part of ['dist', 'deploy/skein', 'package.json'])
  cpSync(resolve(import.meta.dirname, '../../..', part), join(installed, part), { recursive: true })
const cluster = await Cluster.up(lab, { launcher: join(installed, 'deploy/skein') })
const skein = (line: string): Promise<string> => cluster.run(host, ...line.split(' '))
const sh = async (script: string): Promise<string> => (await host.exec(['sh', '-c', script])).stdout
await host.spawn([process.execPath, '-e', UPSTREAM, host.address], {
  logFile: join(host.dir, 'upstream.log'),
})
await skein('network create -d overlay blue')
await skein(`service create --name web --network blue --dns ${host.address} skein/tools:1 web`)
const web = await containerOn(host, 'web')
const resolvConf = await host.docker('exec', web.id, 'cat', '/etc/resolv.conf')
const gateway = /nameserver (\S+)/.exec(resolvConf)?.[1]

const errors = (file = ''): Promise<string> =>
  web.sh(`${process.execPath} -e '${CLIENT}' ${gateway} ${file}`)
const untilResolves = (): Promise<boolean> =>
  eventually('names resolve', async () => (await errors()) === '')
const standbyPid = async (): Promise<number> =>
  Number.parseInt(await sh('cat /run/skein/dns-standby'), 10)
/** Waits until exactly this process, or none, has the UDP and the TCP port. */
const untilServedBy = (pid?: number): Promise<boolean> =>
  eventually(`process ${pid} has the ports`, async () => {
    const owners = (await sh(`ss -Hlntup src ${gateway}:53`)).match(/(?<=pid=)\d+/g) ?? []
    return owners.join() === (pid ? `${pid},${pid}` : '')
  })
async function start(): Promise<void> {
  await untilServedBy(await cluster.startDaemon(host))
}

t.test('no query fails during an upgrade', async t => {
  await untilResolves()
  t.equal(await sh(`cat /proc/${await standbyPid()}/comm`), 'sh\n', 'only a shell waits')
  const failed = errors('/run/asking')
  await eventually('the client runs', async () => (await sh('ls /run/asking')) !== '')
  rmSync(installed, { recursive: true })
  await cluster.stopDaemon(host)
  await untilServedBy(await standbyPid())
  cluster.install(host)
  await start()
  await sh('rm /run/asking')
  t.equal(await failed, '')
})

t.test('the standby replaces a killed daemon, and cannot block the next one', async t => {
  await cluster.stopDaemon(host, 'SIGKILL')
  await untilResolves()
  process.kill(await standbyPid(), 'SIGSTOP')
  await start()
  t.equal(await errors(), '')
})

t.test('removing the package or leaving the cluster ends the standby', async t => {
  await cluster.stopDaemon(host)
  await sh('rm /run/skein/dns-standby')
  await untilServedBy()
  t.match(await errors(), 'ECONNREFUSED')
  await start()
  const pid = await standbyPid()
  await skein('swarm leave --force')
  await eventually('the standby exits', async () => (await sh(`cat /proc/${pid}/cmdline`)) === '')
})
