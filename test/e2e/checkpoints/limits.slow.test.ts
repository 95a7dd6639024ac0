// Goal: checkpoints respect a full disk and a limited role.
// Method: one manager whose engine has a small ext4 disk. Teams use the HTTPS API from the lab's
// client host. Each version of their application appends its number to a file in a volume.
import { join } from 'node:path'
import t from 'tap'
import { v1 } from '../../../proto/index.ts'
import type { RunResult } from '../../lab/run.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { compose, IDLE } from '../git/linked.ts'
import { newestCheckpoint } from './checks.ts'

const { Cause } = v1.Checkpoint

t.setTimeout(600_000)

const cluster = await clusterFor(t, 'undo-limits', { hosts: 1, engineDiskMiB: 1024 })
const [h1, laptop] = [cluster.firstHost(), cluster.lab.client]
const FILLER = join(h1.dir, 'data/filler')
const root = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))
const shell = async (line: string): Promise<string> => (await h1.exec(['sh', '-c', line])).stdout
const inVolume = (stack: string, line: string): Promise<string> =>
  shell(`cd ${h1.dir}/data/volumes/${stack}_data/_data && ${line}`)
const versionsOf = (stack: string): Promise<string> => inVolume(stack, 'cat versions')

function project(version: number, volumes: readonly string[] = [], top: object = {}) {
  const app = {
    ...IDLE,
    image: `skein/tools:${version}`,
    command: ['sh', '-c', 'printf $$VERSION >> /data/versions; exec sleep 100000'],
    volumes: ['data:/data', ...volumes],
  }
  return compose({ app }, { volumes: { data: {}, ...top }, 'x-skein': { checkpoint: true } })
}

async function teamOf(stack: string) {
  await root(`role create --right view --right deploy --stack ${stack} ${stack}`)
  const SKEIN_TOKEN = await root(`token create --role ${stack} ${stack}`)
  const env = { SKEIN_HOST: `https://${h1.address}:2443`, SKEIN_TOKEN, NO_COLOR: '1' }
  const cwd = `/srv/${stack}`
  const skein = async (line: string): Promise<RunResult> => {
    const argv = cluster.command(...line.split(' '))
    const result = await laptop.exec(argv, { cwd, env, timeoutMs: 180_000 })
    t.comment(`${stack}$ skein ${line}\n${result.stdout}${result.stderr}`)
    return result
  }
  const deploy = (files: object, line = 'deploy'): Promise<RunResult> => {
    for (const [path, text] of Object.entries(files)) laptop.disk.write(join(cwd, path), text)
    return skein(line)
  }
  return { skein, deploy }
}

t.test('a limited user has access only to their own checkpoints', { timeout: 300_000 }, async t => {
  const [shop, blog] = [await teamOf('shop'), await teamOf('blog')]
  for (const version of [1, 2])
    for (const team of [shop, blog]) t.match(await team.deploy(project(version)), { code: 0 })
  t.match(await blog.skein('stack rollback --with-data --yes blog'), { code: 0 })
  t.equal(await versionsOf('blog'), '11', 'a team restores its own data')
  const setAside = await newestCheckpoint(cluster, 'blog', Cause.SET_ASIDE)
  t.match(await blog.skein('stack checkpoint blog'), { code: 0 })
  const foreign = await newestCheckpoint(cluster, 'blog', Cause.REQUEST)
  const own = await newestCheckpoint(cluster, 'shop')
  t.match((await shop.skein('stack checkpoints shop')).stdout, own.id.slice(0, 8))

  for (const line of [
    'stack checkpoint blog',
    'stack checkpoints blog',
    `stack checkpoint --remove ${foreign.id} blog`,
    `stack checkpoint --remove ${foreign.id} shop`,
    'stack rollback --with-data --yes blog',
    `stack rollback --with-data --yes --checkpoint ${foreign.id} shop`,
    'stack rollback --cancel blog',
  ])
    t.match((await shop.skein(line)).stderr, /permission denied|not found|no checkpoint/, line)
  t.strictSame((await shop.skein('volume ls -q')).stdout, 'shop_data\n')
  for (const name of [own, foreign, setAside].map(({ data }) => data[0]?.copy)) {
    const files = project(2, ['copy:/copy'], { copy: { external: true, name } })
    t.match((await shop.deploy(files)).stderr, name, `cannot mount ${name}`)
    t.not((await shop.skein(`volume rm ${name}`)).code, 0, `cannot remove ${name}`)
  }
  t.strictSame([await versionsOf('shop'), await versionsOf('blog')], ['12', '11'])
  t.strictSame(await newestCheckpoint(cluster, 'blog', Cause.REQUEST), foreign)

  for (const { id } of [foreign, setAside])
    t.match(await blog.skein(`stack checkpoint --remove ${id} --yes blog`), { code: 0 })
  await until(
    async () =>
      !/checkpoint-|blog_data-/.test(
        (await h1.docker('volume', 'ls')).replace(`checkpoint-${own.id}`, ''),
      ),
    10_000,
    () => h1.docker('volume', 'ls'),
  )
})

t.test('a full disk', { timeout: 300_000 }, async t => {
  const notes = await teamOf('notes')
  const release = (version: number) => ({
    ...project(version, ['./settings:/settings:ro', './media:/media']),
    'settings/version': `${version}`,
    [`media/${version}.txt`]: 'seed',
  })
  t.match(await notes.deploy(release(1)), { code: 0 })
  await inVolume('notes', 'head -c 300M /dev/urandom > attachments')
  const state = async (): Promise<readonly string[]> => [
    await h1.docker('ps', '--format', '{{.ID}} {{.State}}'),
    await root('service inspect -f {{.Spec}} notes_app'),
    await root('stack history --format {{.Revision}} notes'),
    await h1.docker('volume', 'ls', '-q'),
    await h1.docker('exec', await container(), 'grep', '-r', '.', '/settings', '/media'),
  ]
  const container = (): Promise<string> => h1.docker('ps', '-q', '-f', 'name=notes_app')
  const before = JSON.stringify(await state())
  const free = `$(df --output=avail -m ${h1.dir}/data | tail -1)`
  await shell(`fallocate -l $((${free} - 200))M ${FILLER}`)

  const rejected = await notes.deploy(release(2))
  t.not(rejected.code, 0)
  t.match(rejected.stderr, /h1.*free[^]*--no-checkpoint/)
  await until(
    async () => JSON.stringify(await state()) === before,
    5_000,
    async () => `the deploy changed ${before} into ${JSON.stringify(await state())}`,
  )
  t.match(await notes.skein('deploy --no-checkpoint'), { code: 0 })
  t.equal(await versionsOf('notes'), '12')

  await shell(`rm ${FILLER}`)
  t.match(await notes.deploy(release(1)), { code: 0 })
  await inVolume('notes', 'cat /dev/zero > runaway')
  const status = async (): Promise<string> => (await cluster.skein(h1, 'status')).stdout
  await until(async () => (await status()).includes('is nearly full'), 30_000, status)
  const rollback = await notes.skein('stack rollback --with-data --yes notes')
  t.equal(await versionsOf('notes'), '12', 'a rollback needs no free space to restore the data')
  t.match(rollback.stderr, 'MiB of free space', 'the service waits for space')
  const [, removal = ''] = /To delete that data: +skein (.*)/.exec(rollback.stdout) ?? []
  t.match(await notes.skein(`${removal} --yes`), { code: 0 })
  await until(async () => (await versionsOf('notes')) === '122', 30_000, status)
})
