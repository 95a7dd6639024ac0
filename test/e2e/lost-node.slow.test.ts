// Goal: a partition costs no task or standalone container what it has stored.
// Method: cut a worker with a real engine off from its manager, write there, and heal the network.
import t from 'tap'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

const cluster = await clusterFor(t, 'lost-node', { hosts: 2, managers: 1 })
const [h1, h2] = cluster.lab.hosts as readonly [Host, Host]
const IMAGE = 'skein/tools:1'
const skein = (command: string): Promise<string> => cluster.run(h1, ...command.split(' '))
const names = async (host: Host, ...options: string[]): Promise<string[]> =>
  (await host.docker('ps', ...options, '--format', '{{.Names}}')).split('\n').toSorted()
const inside = (name: string, script: string): Promise<string> =>
  h2.docker('exec', name, 'sh', '-c', script)
const volumeOf = (name: string): Promise<string> =>
  h2.docker('inspect', '--format', '{{range .Mounts}}{{.Name}}{{end}}', name)

t.test('work with data waits for its node, and what the rest leaves is set aside', async t => {
  await skein('node update --availability pause h1')
  for (const name of ['full', 'late', 'idle']) {
    const run = `docker run -d --name ${name} --restart always --stop-signal KILL -v /data`
    const env = { DOCKER_HOST: 'unix:///run/skein/skein.sock' }
    t.match(await h1.exec(`${run} ${IMAGE} sleep 3600`.split(' '), { env }), { code: 0 })
  }
  await skein(
    `service create --name db --stop-signal SIGKILL --mount type=volume,target=/data ${IMAGE} sleep 3600`,
  )
  await skein('node update --availability active h1')
  const db = (await names(h2)).find(name => name.startsWith('db.')) ?? ''
  for (const name of ['full', db]) await inside(name, 'echo rows > /data/file')
  const late = await volumeOf('late')
  // The node reports both first writes in the same way, and only this one can be observed.
  await until(
    async () => (await skein('node drain --dry-run h2')).includes('anonymous volume'),
    20_000,
    () => skein('node drain --dry-run h2'),
  )

  await cluster.lab.partition('h2')
  await inside('late', 'echo rows > /data/file; echo notes > /notes')
  await until(
    async () => (await skein('service ps --no-trunc db')).includes('skein service replace db.1'),
    90_000,
    () => skein('service ps --no-trunc db'),
  )
  t.strictSame(await names(h1), ['idle', 'late'])

  await cluster.lab.heal()
  const listed = (): Promise<string> => skein('volume ls -q --filter label=io.skein.set-aside')
  const both = new RegExp(`^${late}\\slate\\.set-aside-\\w+$`)
  await until(async () => both.test(await listed()), 90_000, listed)
  const left = async () => (await names(h2, '--all')).filter(name => /^(late|idle)/.test(name))
  await until(
    async () => /^late\.set-aside-\w+$/.test(String(await left())),
    30_000,
    async () => String(await left()),
  )
  t.match(await h2.docker('diff', String(await left())), '/notes')
  t.equal(await h2.docker('run', '--rm', '-v', `${late}:/data`, IMAGE, 'cat', '/data/file'), 'rows')
  for (const name of ['full', db]) t.equal(await inside(name, 'cat /data/file'), 'rows', name)
  t.strictSame(await names(h1), ['idle', 'late'])
})
