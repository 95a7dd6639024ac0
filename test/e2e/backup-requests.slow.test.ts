// Goal: a volume can be backed up after a move, a one-off backup does not change the volume's
// backup schedule, and a running backup reports progress and can be cancelled.
// Method: use two lab hosts and real restic. A huge sparse file keeps a backup running.
import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

await ensurePackages(['rsync', 'restic'])
const cluster = await clusterFor(t, 'requests', { hosts: 2, managers: 1 })
const [h1, h2] = cluster.lab.hosts
if (!h1 || !h2) throw new Error('the lab has too few hosts')
const backUp = (...args: readonly string[]) =>
  cluster.skein(h1, 'volume', 'backup', 'data', ...args)
const inVolume = (script: string): Promise<string> =>
  h2.docker(
    'run',
    '--rm',
    '--network=none',
    '-v',
    'data:/data',
    'skein/tools:1',
    'sh',
    '-c',
    script,
  )

t.test('a move leaves an empty volume behind', async () => {
  const options = '--name db --constraint node.hostname==h1 --stop-signal SIGKILL'.split(' ')
  const task = ['skein/tools:1', 'sh', '-c', 'date >> /data/log; sleep 100000']
  await cluster.run(
    h1,
    'service',
    'create',
    ...options,
    '--mount',
    'source=data,target=/data',
    ...task,
  )
  await cluster.run(h1, 'service', 'update', '--constraint-rm', 'node.hostname==h1', 'db')
  // A stopped container prevents the engine from removing the volume.
  await h1.docker('create', '-v', 'data:/data', 'skein/tools:1', 'true')
  await cluster.run(h1, 'volume', 'move', 'data', '--to', 'h2')
  const path = await h1.docker('volume', 'inspect', '--format', '{{.Mountpoint}}', 'data')
  await until(
    async () => readdirSync(path.trim()).length === 0,
    30_000,
    () => 'h1 still has the data',
  )
})

t.test('a one-off backup does not change the schedule', async t => {
  const first = await backUp('--to', `${h2.dir}/regular`, '--every', '6h')
  t.match(first.stdout, /regular\/data: .*verified/, first.stderr)
  t.match(first.stderr, /Warning: .*default password.*\nWarning: on h2, .*same disk/)
  t.match((await backUp('--to', `${h2.dir}/extra`)).stdout, /extra\/data: .*verified/)
  t.match(await cluster.run(h1, 'volume', 'inspect', 'data'), /regular\/data/)
  t.notMatch(
    await cluster.run(h1, 'volume', 'ls'),
    /^data +local .*h1/m,
    'the empty volume is not listed as a copy',
  )
})

t.test('a running backup reports progress and can be cancelled', async t => {
  await inVolume('dd if=/dev/zero of=/data/huge bs=1M count=0 seek=1000000')
  const errors = `${h1.dir}/backup.err`
  const stderr = (): string => readFileSync(errors, 'utf8')
  const command = cluster.command('volume', 'backup', 'data')
  const options = { env: { NO_COLOR: '1', CI: '1' }, timeoutMs: 300_000 }
  const waiting = h1.exec(['sh', '-c', 'exec "$@" 2>"$0"', errors, ...command], options)
  await until(async () => /backing up: .* read/.test(stderr()), 60_000, stderr)
  t.match(await cluster.run(h1, 'volume', 'inspect', 'data'), /"ReadBytes": [1-9]/)
  t.equal((await backUp('--cancel')).code, 0)
  t.equal((await waiting).code, 1)
  t.match(stderr(), /was cancelled/)
  await inVolume('rm /data/huge')
  t.match((await backUp()).stdout, /regular\/data: .*verified/)
})
