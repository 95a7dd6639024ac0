// Goal: if the leader is killed or frozen in any phase of a deploy from Git, the newest commit ends
// up deployed, and no hook runs twice.
// Method: three managers. Gitea holds the fetch, and the build and the hook take a few seconds. The
// leader returns only after the next commit has gone as far as it can. Hooks call a server.
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { GitState } from '../../../proto/index.ts'
import type { Changes } from '../../lab/gitea-repository.ts'
import { FROM_BUSYBOX } from '../../lab/images.ts'
import { until } from '../../support/cluster.ts'
import { compose, IDLE, Linked } from './linked.ts'
import { GitSite } from './site.ts'

const PHASES = ['fetch', 'build', 'rollout'] as const
type Phase = (typeof PHASES)[number]
const SLOW_SECONDS = 6
/** Time for a former leader to act on what it was doing. */
const AFTERMATH_MS = 5_000

const site = await GitSite.up(t, 'git-leaders')
const { cluster, gitea, receiver } = site

/** Returns the paths that builds or hooks have requested, which end with their version. */
const calls = (prefix: string): readonly string[] => receiver.requests(prefix).map(r => r.path)

/** @param slow the phase that takes a few seconds */
function files(version: string, slow?: Phase): Changes {
  const step = (name: string, phase: Phase): string =>
    `wget -qO /dev/null ${receiver.url}/${name}/${version} && sleep ${slow === phase ? SLOW_SECONDS : 0}`
  const web = {
    ...IDLE,
    image: undefined,
    build: '.',
    'x-skein': { before: ['sh', '-c', step('hook', 'rollout')] },
  }
  return {
    ...compose({ web }),
    Dockerfile: `${FROM_BUSYBOX}\nRUN ${step('build', 'build')} && echo ${version} > /version\n`,
  }
}

const shop = await Linked.prepare(site, 'shop', files('first'))
await shop.link('--every', '5s')

/** Pushes a commit, and returns in the middle of a phase. @returns what lets the phase end */
async function pushUntil(phase: Phase, version: string): Promise<() => void> {
  const hold = phase === 'fetch' ? gitea.holdFetches() : undefined
  await shop.repository.push(version, files(version, phase))
  const call = `/${phase === 'build' ? 'build' : 'hook'}/${version}`
  await shop.until(({ link }) => {
    const state = phase === 'build' ? GitState.GIT_DEPLOYING : GitState.GIT_ROLLING_OUT
    return hold?.isHolding() ?? (calls(call).length > 0 && link?.attempt?.state === state)
  })
  return () => hold?.release()
}

/**
 * An update waits for a frozen daemon whose host may still send requests to the old task, and for a
 * hook that was running on the former leader.
 */
async function untilEndedOrHeld(commit: string): Promise<void> {
  const why = async (): Promise<string> => (await cluster.skein(site.via, 'why', 'shop_web')).stdout
  const isOver = async (): Promise<boolean> => {
    const { attempt } = (await shop.status()).link ?? {}
    if (attempt?.commit === commit && attempt.endedAtMs > 0) return true
    return /waiting for a node whose daemon is not running|hook .*its node \S+ is down/.test(
      await why(),
    )
  }
  await until(isOver, 45_000, async () => `${await site.skein('git', 'ls')}\n${await why()}`)
}

for (const fault of ['killed', 'frozen'] as const)
  for (const phase of PHASES)
    t.test(`the leader is ${fault} during the ${phase}`, { timeout: 0 }, async t => {
      const leader = await site.avoidLeader()
      const [older, newest] = [`${fault}-${phase}-older`, `${fault}-${phase}-newest`]
      const release = await pushUntil(phase, older)
      const pid = cluster.daemonPid(leader)
      if (fault === 'killed') await leader.kill()
      else process.kill(pid, 'SIGSTOP')
      release()
      let commit = ''
      try {
        commit = await shop.repository.push(newest, files(newest))
        await untilEndedOrHeld(commit)
      } finally {
        if (fault === 'killed') await leader.start().then(() => cluster.startDaemon(leader))
        else process.kill(pid, 'SIGCONT')
      }
      await shop.deployed(commit)
      const revision = (await shop.history())[0]?.['Revision']
      await site.untilNodesReady()
      await sleep(AFTERMATH_MS)
      await until(
        async () => (await site.containers('shop_web')).length === 1,
        30_000,
        () => site.skein('service', 'ps', 'shop_web'),
      )

      t.equal(await site.inside('shop_web', 'cat /version'), newest)
      t.match(await shop.status(), { commit, link: { head: commit, deployedCommit: commit } })
      t.equal((await shop.history())[0]?.['Revision'], revision, 'the old leader deploys nothing')
      t.equal(await shop.reported(commit), 'success')
      const hooks = calls('/hook/')
      t.strictSame(hooks, [...new Set(hooks)], 'no hook ran twice')
      t.equal(hooks.at(-1), `/hook/${newest}`)
    })

t.test('the next leader finishes a commit without another push', { timeout: 0 }, async t => {
  const leader = await site.avoidLeader()
  await pushUntil('build', 'resumed')
  await cluster.stopDaemon(leader, 'SIGKILL')
  await cluster.startDaemon(leader)
  await shop.deployed(await shop.repository.git('rev-parse', 'HEAD'))
  t.equal(await site.inside('shop_web', 'cat /version'), 'resumed')
  t.strictSame(calls('/hook/resumed'), ['/hook/resumed'])
})
