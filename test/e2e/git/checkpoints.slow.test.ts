// Goal: a link takes checkpoints with its own credential, and a rollback with data pauses it.
// Method: one manager with a real engine, and a repository on Gitea whose hook changes a volume.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { Gitea } from '../../lab/gitea.ts'
import { clusterFor } from '../../support/e2e.ts'
import { compose, IDLE } from './linked.ts'

const cluster = await clusterFor(t, 'git-checkpoints', { hosts: 1 })
const h1 = cluster.firstHost()
const gitea = await Gitea.start(cluster.lab.client)
const repository = await gitea.createRepository('shop')
const tokenFile = join(h1.dir, 'token')
writeFileSync(tokenFile, await gitea.createToken())
const skein = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))
const schema = async (): Promise<string> =>
  (await h1.exec(cluster.command('exec', 'shop_app', 'cat', '/data/schema'))).stdout.trim()

function release(version: number): Promise<string> {
  const before = { command: ['sh', '-c', `echo ${version} > /data/schema`] }
  const app = { ...IDLE, environment: { version }, volumes: ['data:/data'], 'x-skein': { before } }
  const rest = { volumes: { data: {} }, 'x-skein': { checkpoint: true } }
  return repository.push(`Version ${version}`, compose({ app }, rest))
}

t.test('a commit is undone with its data', async t => {
  await release(1)
  await skein(`git link shop ${repository.url} --token-file ${tokenFile} --ca-file ${gitea.caFile}`)
  await release(2)
  t.match(await skein('git sync shop'), /Took checkpoint \w+ of stack revision 1/)
  t.equal(await schema(), '2')
  const undone = await skein('stack rollback --with-data --yes shop')
  t.equal(await schema(), '1')
  t.match(await skein('git ls'), /^shop .*paused/m)

  t.match(await skein('volume ls -q'), 'shop_data-before-')
  await skein(`${/To delete that data: +skein (.*)/.exec(undone)?.[1]} --yes`)
  t.notMatch(await h1.docker('volume', 'ls', '-q'), 'shop_data-before-')
  t.equal(await skein('stack checkpoints -q shop'), '')
})

t.test('a sync can skip the checkpoint', async t => {
  const commit = await release(3)
  const output = await skein(`git sync --no-checkpoint --commit ${commit} shop`)
  t.match(output, 'No checkpoint (--no-checkpoint)')
  t.equal(await schema(), '3')
  t.equal(await skein('stack checkpoints -q shop'), '')
})
