// Goal: a cancel and a sync end a build in the engine, and its log outlives the leader.
// Method: three managers and Gitea. The build prints a prompt, and then calls a server forever.
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import type { Changes } from '../../lab/gitea-repository.ts'
import { FROM_BUSYBOX } from '../../lab/images.ts'
import { until } from '../../support/cluster.ts'
import { compose, IDLE, Linked } from './linked.ts'
import { GitSite } from './site.ts'

const site = await GitSite.up(t, 'git-cancel')
const { cluster, receiver } = site
const files = (step: string): Changes => ({
  ...compose({ web: { ...IDLE, image: undefined, build: '.' } }),
  Dockerfile: `${FROM_BUSYBOX}\nRUN ${step}\n`,
})
const shop = await Linked.prepare(site, 'shop', files('true'))
await shop.link('--every', '5s')
const logs = (...flags: string[]): Promise<string> => site.skein('git', 'logs', 'shop', ...flags)
const calls = (name: string): number => receiver.requests(`/${name}`).length

async function hang(name: string): Promise<void> {
  const loop = `while :; do wget -qO /dev/null ${receiver.url}/${name}; sleep 0.2; done`
  await shop.repository.push(name, files(`printf 'Continue %s? ' ${name}; ${loop}`))
  const isShown = async () => calls(name) > 0 && (await logs()).includes(`Continue ${name}?`)
  await until(isShown, 45_000, logs)
}

async function untilEnded(name: string): Promise<void> {
  const isSilent = async (): Promise<boolean> => {
    const before = calls(name)
    await sleep(2_000)
    return calls(name) === before
  }
  await until(isSilent, 20_000, () => `the build "${name}" is still running`)
}

t.test('a cancel ends the build, and leaves the stack alone', async t => {
  const before = await site.containerIds('shop')
  await hang('first')
  t.match(await shop.git('sync', '--cancel'), { code: 0 })
  await untilEnded('first')
  t.same(await site.containerIds('shop'), before)
})

t.test('a sync ends the build, and deploys its fix', async t => {
  await hang('second')
  await shop.repository.push('Fix', files('true'))
  t.match(await shop.git('sync'), { code: 0 })
  await untilEnded('second')
})

t.test('the history outlives the leader, and a restart of the other managers', async t => {
  const leader = await site.avoidLeader()
  const others = cluster.lab.hosts.filter(host => host !== leader)
  await cluster.stopDaemon(leader, 'SIGKILL')
  await Promise.all(others.map(host => cluster.stopDaemon(host)))
  await Promise.all(others.map(host => cluster.startDaemon(host)))
  await site.leader()
  const rows = await cluster.rows(site.via, 'git', 'history', 'shop')
  t.equal(rows.map(row => row['Outcome']).join(), 'succeeded,cancelled,cancelled,succeeded')
  t.match(await logs('--attempt', '2'), /Continue first\?[^]*cancelled: stopped by a user/)
  t.match(await logs('--attempt', '3'), /Continue second\?[^]*cancelled: superseded by a sync/)
})
