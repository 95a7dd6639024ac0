// Goal: restoring a backup can replace the data of a volume that a service and a container are
// using, both on the volume's node and after that node is lost. The replaced data can be recovered.
// Method: use two lab hosts that share the backup directory. The worker is partitioned while its
// containers keep running.
import { join } from 'node:path'
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import type { Host } from '../lab/lab.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

await ensurePackages(['restic'])
const cluster = await clusterFor(t, 'in-place', { hosts: 2, managers: 1 })
const [h1, h2] = cluster.lab.hosts
if (!h1 || !h2) throw new Error('the lab has too few hosts')
const backups = join(h1.dir, 'backups')
const DB = ['--filter', 'label=io.skein.service.name=db']

const skein = (line: string): ReturnType<typeof cluster.skein> =>
  cluster.skein(h1, ...line.split(' '))
const run = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))
const docker = (line: string): ReturnType<Host['exec']> =>
  h1.exec(['docker', '-H', 'unix:///run/skein/skein.sock', ...line.split(' ')])
const eventually = <T>(look: () => Promise<T>, what: string): Promise<unknown> =>
  until(
    look,
    30_000,
    async () => `${what}:\n${await run('why db')}\n${await run('volume inspect data')}`,
  )

async function inDb(host: Host, script: string): Promise<string> {
  const id = async (): Promise<string> => (await host.docker('ps', '-q', ...DB)).trim()
  await eventually(async () => (await id()) !== '', `db is not running on ${host.name}`)
  return (await host.docker('exec', await id(), 'sh', '-c', script)).trim()
}

async function contentOf(host: Host, volume: string): Promise<string> {
  const path = await host.docker('volume', 'inspect', '--format', '{{.Mountpoint}}', volume)
  return (await host.exec(['cat', `${path.trim()}/file`])).stdout.trim()
}

const asideIn = (text: string): string => /data-before-\w+/.exec(text)?.[0] ?? 'none'

t.test('an in-place restore replaces the data, and a failed restore changes nothing', async t => {
  const mount = '--mount type=volume,source=data,target=/data --stop-signal SIGKILL'
  await run(
    `service create --name db --constraint node.hostname==h2 ${mount} skein/tools:1 sleep 9999`,
  )
  await run('service update --constraint-rm node.hostname==h2 db')
  await docker('run -d --name reader --stop-signal SIGKILL -v data:/data skein/tools:1 sleep 9999')
  await inDb(h2, 'echo saved > /data/file; chown 70:70 /data')
  await run(`volume backup data --to ${backups}`)
  await inDb(h2, 'echo damaged > /data/file')
  const before = await h2.docker('ps', '-q')
  t.match(await skein('volume restore data --snapshot abcdef'), {
    code: 1,
    stderr: /its data is unchanged/,
  })
  t.equal(await h2.docker('ps', '-q'), before)
  const { code, stderr } = await skein('volume restore data --at 0s')
  t.equal(code, 0, stderr)
  t.not((await h2.docker('ps', '-q', ...DB)).trim(), '', 'the command has waited for the task')
  t.equal(await contentOf(h2, asideIn(stderr)), 'damaged')
  t.equal(await inDb(h2, 'cat /data/file; stat -c %u /data'), 'saved\n70')
  const read = async (): Promise<string> => (await docker('exec reader cat /data/file')).stdout
  await eventually(
    async () => (await read()).trim() === 'saved',
    'the container does not see the restored data',
  )
})

t.test(
  "a lost node's volume is restored on another node, and the old data is set aside",
  async t => {
    await inDb(h2, 'echo newer > /data/file')
    await cluster.lab.partition('h2')
    const advice = /last good backup of volume data is .* old.*skein volume restore data --force/
    await eventually(
      async () => advice.test(await run('why db')),
      'skein why does not suggest a restore',
    )
    t.match(await skein('volume backups data'), {
      code: 1,
      stderr: /directory .* on h2, which is down/,
    })
    t.match(await run('volume backups data --node h1 -q'), /^[\da-f]{8,}$/)
    t.match(await skein('volume restore data --to h1'), {
      code: 1,
      stderr: /may still be writing to volume data.*--force/,
    })
    const { code, stderr } = await skein('volume restore data --to h1 --force')
    t.equal(code, 0, stderr)
    t.equal(await inDb(h1, 'cat /data/file'), 'saved')
    await eventually(
      async () => (await h1.docker('ps')).includes('reader'),
      'the container is not running on h1',
    )

    await cluster.lab.heal()
    const aside = asideIn(stderr)
    await eventually(
      async () => (await run('volume inspect data')).includes(aside),
      'the old data was not set aside',
    )
    t.equal((await h2.docker('ps', '-q')).trim(), '')
    await run('volume prune --all --force')
    t.match(await run('volume ls'), new RegExp(`${aside} .*h2.*set aside from data`))
    t.equal(await contentOf(h2, aside), 'newer')

    const row = new RegExp(`${aside} +data +h2 +[\\d.]+kB`)
    await eventually(async () => row.test(await run('volume ls --set-aside')), 'it has no size')
    await run(`volume restore --set-aside ${aside}`)
    t.equal(await inDb(h2, 'cat /data/file; stat -c %u /data'), 'newer\n70', 'the data is back')
    await run(`volume rm ${aside}`)
    t.notMatch(await h2.docker('volume', 'ls', '-q'), aside)
    t.notMatch(await run('volume ls --set-aside -q'), aside)
  },
)
