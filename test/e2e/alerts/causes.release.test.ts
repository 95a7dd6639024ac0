// Goal: routine work sends no alert, each kind of failure sends one, and a message survives an
// outage of its receiver and a change of leader.
// Method: three managers send to ntfy, an SMTP server and a webhook, whose items are counted. The
// engine of h3 keeps its data on a small tmpfs, so that its disk can be filled.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { buildImages, loadImages } from '../../lab/images.ts'
import type { Host } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'
import { labFor } from '../../support/e2e.ts'
import { alertedCluster } from './channels.ts'

/** Longer than the delay and the batching of an alert, so that a wrong one has time to arrive. */
const QUIET_MS = 45_000
const IMAGE = 'skein/tools:1'
const QUICK = ['--stop-signal', 'SIGKILL', '--update-monitor', '200ms']

const lab = await labFor(t, 'alert-causes')
const [h1, h2, h3] = [lab.host('h1'), lab.host('h2'), lab.host('h3')]
const smallDisk = join(h3.dir, 'data')
await h3.stopEngine()
await h3.exec(['mount', '-t', 'tmpfs', '-o', 'size=400m', 'disk', smallDisk])
await h3.startEngine()
await loadImages(h3, await buildImages(line => t.comment(line)))
const daemonArgs = ['--min-free-mib', '1']
const { cluster, ntfy, receiver, createChannel } = await alertedCluster(t, lab, { daemonArgs })
const skein = (...args: string[]): Promise<string> => cluster.run(h1, ...args)
await createChannel(h1, 'hook', 'webhook', `${receiver.url}/all`)
await createChannel(h1, 'mail', 'email', receiver.mailUrl)
await createChannel(h1, 'phone', 'ntfy', `${ntfy.url}/all`)
await createChannel(h1, 'shop', 'ntfy', `${ntfy.url}/shop`, '--stack', 'shop')

const firing = (): readonly string[] =>
  receiver
    .alerts('/all')
    .flatMap(({ state, code, name }) => (state === 'firing' ? `${code} ${name}` : []))
const pushed = async (topic: string): Promise<string> =>
  (await ntfy.messages(topic)).map(({ message }) => message).join('\n')
const eventually = (isDone: () => Promise<boolean>): Promise<boolean> =>
  until(isDone, 60_000, async () => {
    const { stdout } = await cluster.skein(h1, 'alert', 'ls')
    return `received: ${firing().join(', ')}\n${stdout}`
  })

async function restartDaemon(host: Host): Promise<void> {
  await cluster.stopDaemon(host)
  await cluster.startDaemon(host)
  await eventually(async () => !/Down|Unknown|Unreachable/.test(await skein('node', 'ls')))
}

t.test('updates, drains and restarts of the daemons send nothing', { timeout: 0 }, async t => {
  const global = ['--name', 'agent', '--mode', 'global']
  await skein('service', 'create', ...global, ...QUICK, IMAGE, 'sleep', '100000')
  await skein('service', 'create', '--name', 'web', ...QUICK, IMAGE, 'sleep', '100000')
  for (let round = 0; round < 20; round++)
    await skein('service', 'update', '--env-add', `ROUND=${round}`, round % 4 ? 'web' : 'agent')
  for (const { name } of [h1, h2, h3, h1, h2]) {
    await skein('node', 'drain', name)
    await skein('node', 'update', '--availability', 'active', name)
  }
  for (const host of lab.hosts) await restartDaemon(host)
  await sleep(QUIET_MS)
  t.strictSame(receiver.alerts('/all'), [])
  t.strictSame([await pushed('all'), receiver.mails()], ['', []])
})

t.test('each kind of failure sends one alert', { timeout: 0 }, async t => {
  const create = ['service', 'create', '-d', ...QUICK, '--constraint', 'node.hostname==h1']
  await skein(...create, '--name', 'crash', IMAGE, 'sh', '-c', 'echo private; sleep 1; exit 1')
  const job = ['--name', 'report', '--schedule', '* * * * *', '--restart-condition', 'none']
  await skein('service', 'create', '-d', ...job, IMAGE, 'sh', '-c', 'echo private; exit 1')
  // ntfy is not a certificate authority.
  const authority = ['--directory', `https://${lab.client.address}/directory`]
  await skein('certificate', 'enable', '--email', 'ops@lab.test', '--accept-terms', ...authority)
  const mount = ['--mount', 'source=data,target=/data', '--route', 'app.example.com:80']
  await skein(...create, '--name', 'app', ...mount, IMAGE, 'httpd', '-f', '-p', '80')
  await eventually(async () => (await cluster.running(h1, 'app')).length === 1)
  // A directory cannot be created below a file.
  h1.disk.write('/srv/file', '')
  t.not((await cluster.skein(h1, 'volume', 'backup', 'data', '--to', '/srv/file/to')).code, 0)
  const fill = `fallocate -l $(($(df --output=avail ${smallDisk} | tail -1) - 8192))K ${smallDisk}/x`
  await h3.exec(['sh', '-ec', fill])

  const expected = [
    'backup-failed data',
    'certificate-invalid app.example.com',
    'crash-loop crash',
    'job-failed report',
    'node-disk-pressure h3',
  ]
  await eventually(async () => expected.every(each => firing().includes(each)))
  await sleep(QUIET_MS)
  t.strictSame(firing().toSorted(), expected)
  const mailed = receiver.mails().map(({ text }) => text)
  for (const text of [await pushed('all'), mailed.join('\n')]) {
    t.equal(text.match(/^(CRITICAL|WARNING): /gm)?.length, expected.length, 'each is sent once', {
      text,
    })
    t.notMatch(text, 'private', 'container output is not sent')
  }
  t.comment(await pushed('all'))
  await h3.exec(['rm', join(smallDisk, 'x')])
})

t.test('a rollback is reported after ntfy returns, by a new leader', { timeout: 0 }, async t => {
  const deploy = (stack: string, command: string) => {
    const update = 'update_config: { failure_action: rollback, monitor: 3s }'
    const web = `image: '${IMAGE}', command: ${command}, stop_signal: SIGKILL, deploy: { ${update} }`
    h1.disk.write(`/srv/${stack}/compose.yaml`, `services: { web: { ${web} } }`)
    return h1.exec(cluster.command('deploy'), { cwd: `/srv/${stack}`, timeoutMs: 180_000 })
  }
  const stacks = ['shop', 'blog']
  for (const stack of stacks) t.equal((await deploy(stack, 'sleep 100000')).code, 0)
  await ntfy.stop()
  for (const stack of stacks) t.not((await deploy(stack, 'sh -c "exit 1"')).code, 0)
  await eventually(async () => receiver.alerts('/all').some(({ stack }) => stack === 'blog'))
  const leader = await cluster.leader()
  await restartDaemon(leader ?? h1)
  t.not(await cluster.leader(), leader)
  await ntfy.start()
  await eventually(async () => /shop_web.*roll/.test(await pushed('shop')))
  await eventually(async () => /blog_web.*roll/.test(await pushed('all')))
  t.notMatch(await pushed('shop'), /blog|crash|report|h3/, 'a channel for one stack has no other')
  t.comment(await pushed('shop'))
})

t.test('the loss of the quorum sends one alert', { timeout: 0 }, async t => {
  const count = (): number => firing().filter(each => each.startsWith('no-leader')).length
  await Promise.all([h2.kill(), h3.kill()])
  await eventually(async () => count() > 0)
  await sleep(QUIET_MS)
  t.equal(count(), 1)
  t.comment((await ntfy.messages('all')).at(-1)?.message)
})
