// Goal: all of a volume's data moves to another node along with its task. A failed move changes
// nothing.
// Method: uses three lab hosts, a task that writes a line every few milliseconds, and files of
// every type.
import t from 'tap'
import { seededRandom } from '../../runtime/random.ts'
import { moveUnderFault, VICTIMS, WRITER } from '../chaos/volume-faults.ts'
import { runOrder } from '../chaos/volume-orders.ts'
import { ensurePackages } from '../lab/install.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'
import { sharedVolumeTests } from './shared-volumes.ts'

await ensurePackages(['rsync', 'restic'])
const cluster = await clusterFor(t, 'move', { managers: 1 })
const [h1, h2, h3] = cluster.lab.hosts
if (!h1 || !h2 || !h3) throw new Error('the lab has too few hosts')
const hosts = [h1, h2, h3]

/** Returns the host that is running the writer task. */
async function home(): Promise<(typeof hosts)[number]> {
  const [task] = await cluster.running(h1!, 'db')
  const host = hosts.find(({ name }) => name === task?.node)
  if (!host) throw new Error('db is not running')
  return host
}

const read = async (script: string): Promise<string> => {
  const host = await home()
  const id = await host.docker('ps', '-q', '--filter', 'label=io.skein.service.name=db')
  return host.docker('exec', id.trim(), 'sh', '-c', script)
}

t.test('a volume moves with its task, and no line is lost', async t => {
  await cluster.run(
    h1,
    'service',
    'create',
    '--name',
    'db',
    '--constraint',
    'node.hostname!=h3',
    '--stop-signal',
    'SIGKILL',
    '--mount',
    'type=volume,source=db-data,target=/data',
    'skein/tools:1',
    'sh',
    '-c',
    WRITER,
  )
  await read(
    'cd /data; mkdir -m 2750 d; echo x > d/f; chown 12:34 d/f; ln d/f hard; ln -s d/f soft; mkfifo pipe',
  )
  // Larger than the full disk in a later test.
  await read('head -c 3000000 /dev/urandom > /data/large')
  const from = await home()
  const to = from === h1 ? h2 : h1
  const before = Number(await read('wc -l < /data/log'))
  const text = await cluster.run(h1, 'volume', 'move', 'db-data', '--to', to.name)
  t.comment(text)
  await until(
    async () => (await cluster.running(h1, 'db')).length === 1,
    20_000,
    () => 'db is not running',
  )
  t.equal((await home()).name, to.name)
  await until(
    async () => Number(await read('wc -l < /data/log')) > before,
    10_000,
    () => 'the task is not writing to the volume',
  )
  t.equal(
    await read("cd /data; awk '$1 != NR' log | head -1"),
    '',
    'the lines are numbered consecutively',
  )
  t.match(
    await read('cd /data; stat -c "%a %u %g %h %F" d/f hard soft pipe d'),
    /644 12 34 2 regular file\n644 12 34 2 regular file/,
  )
})

t.test('a backup reports the output of a failed command', async t => {
  const options = ['--to', `${(await home()).dir}/backups`, '--before', 'echo no room; exit 3']
  const { stderr } = await cluster.skein(h1, 'volume', 'backup', 'db-data', ...options)
  t.match(stderr, /the --before command exited with code 3: no room/)
})

t.test("a drain with --move-data moves volumes, and keeps a task's volumes together", async t => {
  const from = await home()
  const here = `node.hostname==${from.name}`
  const mounts = ['one', 'two'].flatMap(name => [
    '--mount',
    `type=volume,source=${name},target=/${name}`,
  ])
  const pair = ['--name', 'pair', '--constraint', here, '--stop-signal', 'SIGKILL', ...mounts]
  await cluster.run(h1, 'service', 'create', ...pair, 'skein/tools:1', 'sleep', '100000')
  await cluster.run(h1, 'service', 'update', '--constraint-rm', here, 'pair')
  await cluster.run(h1, 'node', 'drain', from.name, '--move-data')
  await until(
    async () => (await cluster.running(h1, 'db')).length === 1,
    20_000,
    () => 'db is not running after the drain',
  )
  t.not((await home()).name, from.name)
  t.equal(await read("cd /data; awk '$1 != NR' log | head -1"), '')
  const running = await until(
    async () => {
      const [task] = await cluster.running(h1, 'pair')
      return task
    },
    60_000,
    () => cluster.run(h1, 'why', 'pair'),
  )
  t.not(running.node, from.name)
  await cluster.run(h1, 'service', 'rm', 'pair')
  await cluster.run(h1, 'node', 'update', '--availability', 'active', from.name)
})

t.test('data is complete and on one host after killing agents, engines and leaders', async t => {
  await cluster.run(h1, 'service', 'update', '--constraint-rm', 'node.hostname!=h3', 'db')
  const random = seededRandom(Number(process.env['CHAOS_SEED'] ?? 5))
  const writing = { cluster, service: 'db', volume: 'db-data' }
  for (const victim of VICTIMS) t.same(await moveUnderFault(writing, victim, random), [], victim)
})

t.test(
  'a full disk on the destination node fails the move, and the task keeps running',
  async t => {
    const from = await home()
    const to = from === h3 ? h1 : h3
    const id = await from.docker('ps', '-q', '--filter', 'label=io.skein.service.name=db')
    const root = (await to.docker('info', '-f', '{{.DockerRootDir}}')).trim()
    await to.exec(['mount', '-t', 'tmpfs', '-o', 'size=1m', 'none', `${root}/volumes`])
    t.teardown(() => to.exec(['umount', `${root}/volumes`]))
    const { code, stderr } = await cluster.skein(h1, 'volume', 'move', 'db-data', '--to', to.name)
    t.equal(code, 1)
    t.match(
      stderr,
      /move volume db-data; it remains on .*\n.*(not enough disk space in |No space left)/,
    )
    t.equal(await from.docker('ps', '-q', '--filter', 'label=io.skein.service.name=db'), id)
  },
)

t.test('a volume has data on only one node, regardless of the order of commands', async t => {
  const { typed, failures } = await runOrder(cluster, 'orders', 6, seededRandom(8))
  t.same(failures, [], typed.join('\n'))
})

sharedVolumeTests(t, cluster, h1)
