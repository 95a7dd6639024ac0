// Goal: `--to cluster` stores a volume's backups on other nodes, relocates them when one of those
// nodes is drained, and can restore them while the volume's node is down.
// Method: use three lab hosts and real restic.
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

interface Inspected {
  readonly ID: string
  readonly Backup: { readonly Holders: readonly { Node: string }[]; readonly CopiesError?: string }
}

await ensurePackages(['restic'])
const cluster = await clusterFor(t, 'holders', { managers: 1 })
const [h1, h2, h3] = cluster.lab.hosts
if (!h1 || !h2 || !h3) throw new Error('the lab has too few hosts')

const skein = (...args: string[]): Promise<string> => cluster.run(h1, ...args)
const inVolume = (host: typeof h1, volume: string, script: string): Promise<string> =>
  host.docker(
    'run',
    '--rm',
    '--network=none',
    '-v',
    `${volume}:/data`,
    'skein/tools:1',
    'sh',
    '-c',
    script,
  )
const inspect = async (): Promise<Inspected> =>
  JSON.parse(await skein('volume', 'inspect', '-f', '{{json .}}', 'data')) as Inspected

/**
 * Waits until both the store and the hosts' disks show that exactly these nodes hold a copy of the
 * backups.
 */
async function heldBy(...names: string[]): Promise<void> {
  let found = ''
  const isDone = async (): Promise<boolean> => {
    const { ID, Backup } = await inspect()
    const stored = []
    for (const host of cluster.lab.hosts)
      if ((await host.exec(['test', '-d', `${host.dir}/skein/held-backups/${ID}`])).code === 0)
        stored.push(host.name)
    const recorded = Backup.Holders.map(({ Node }) => Node).toSorted()
    found = JSON.stringify({ recorded, stored, error: Backup.CopiesError })
    return found === JSON.stringify({ recorded: names, stored: names })
  }
  await until(isDone, 60_000, () => found)
}

let digest = ''

t.test('creates copies on other nodes and removes the copy from a drained node', async t => {
  const mount = ['--mount', 'type=volume,source=data,target=/data']
  const place = ['--constraint', 'node.hostname==h3', '--stop-signal', 'SIGKILL']
  await skein(
    'service',
    'create',
    '--name',
    'db',
    ...place,
    ...mount,
    'skein/tools:1',
    'sleep',
    '9999',
  )
  digest = await inVolume(h3, 'data', 'head -c 5000000 /dev/urandom > /data/f; sha256sum /data/f')
  t.match(
    await skein('volume', 'backup', 'data', '--to', 'cluster', '--copies', '2', '--pause'),
    /in cluster/,
  )
  await heldBy('h1', 'h2')

  await skein('node', 'update', '--availability', 'drain', 'h1')
  const error = await until(
    async () => (await inspect()).Backup.CopiesError,
    10_000,
    () => 'the volume does not report missing copies',
  )
  t.match(error, /^1 of 2 copies: no other node/)
  await skein('volume', 'backup', 'data', '--copies', '1')
  await heldBy('h2')
  t.match(await skein('events', '--since', '10m', '--no-follow'), /backup-copies-missing/)
  await skein('node', 'update', '--availability', 'active', 'h1')
})

t.test("lists and restores backups while the volume's node is down", async t => {
  await h3.kill()
  t.equal((await cluster.rows(h1, 'volume', 'backups', 'data')).length, 2)
  for (const host of [h1, h2]) {
    await skein('volume', 'restore', 'data', '--as', `on-${host.name}`, '--to', host.name)
    t.equal(await inVolume(host, `on-${host.name}`, 'sha256sum /data/f'), digest, host.name)
  }
})
