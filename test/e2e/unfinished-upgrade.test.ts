// Goal: a cluster whose upgrade to the previous release was never finished can be upgraded to this
// build and downgraded again, without a replaced container or a lost write.
// Method: three managers start on the original build of 0.2, then run that of 0.3 without `upgrade
// --finish`. Two are upgraded, and one of them leads the third.
import { mkdir } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import t from 'tap'
import type { Host } from '../lab/host.ts'
import { runOk } from '../lab/run.ts'
import { containersOf, untilReady } from '../load/upgrade.ts'
import { type RecordedRelease, RELEASES, releaseFile } from '../released/releases.ts'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'

const CURRENT = resolve(import.meta.dirname, '../../deploy/skein')

t.test('an unfinished upgrade is converted, and can still be downgraded', async t => {
  const lab = await labFor(t, 'unfinished', 3)
  const { hosts } = lab
  const unpack = async ({ commit }: RecordedRelease): Promise<string> => {
    const dir = join(lab.host('h1').dir, commit)
    await mkdir(dir)
    await runOk(['tar', '-xf', releaseFile(commit, 'program.tar.xz'), '-C', dir])
    return join(dir, 'deploy/skein')
  }
  const [older = '', previous = ''] = await Promise.all(RELEASES.slice(-2).map(unpack))
  const cluster = await Cluster.up(lab, { managers: 3, launcher: older })
  const install = async (host: Host, launcher: string): Promise<void> => {
    await cluster.stopDaemon(host)
    cluster.install(host, launcher)
    await cluster.startDaemon(host)
    await untilReady(cluster, host, hosts)
  }
  const leader = (): Promise<Host> =>
    until(
      () => cluster.leader(),
      30_000,
      () => 'the cluster has no leader',
    )
  /** Each manager answers from its own replica. */
  const isUnfinished = async (host: Host): Promise<unknown> =>
    JSON.parse(await cluster.run(host, 'manager', 'status', '--format', 'json')).UpgradeToFinish

  const first = cluster.firstHost()
  const data = ['--mount', `type=bind,source=${first.dir},target=/data`, '--replicas', '3']
  await cluster.run(first, 'service', 'create', '--name', 'web', ...data, 'skein/tools:1', 'web')
  const before = await containersOf(hosts)
  t.equal(before.length, 3)
  for (const host of hosts) await install(host, previous)
  const old = await leader()
  t.equal(await isUnfinished(old), true)

  const upgraded = hosts.filter(host => host !== old)
  for (const host of upgraded) await install(host, CURRENT)
  await install(old, previous)
  t.not((await leader()).name, old.name, 'this build leads')
  t.equal(await isUnfinished(old), false, 'the previous release has applied the conversion')
  await cluster.run(old, 'service', 'update', '--detach', '--label-add', 'mixed=yes', 'web')

  for (const host of upgraded) await install(host, previous)
  for (const host of hosts) {
    t.equal(await isUnfinished(host), false)
    t.match(await cluster.run(host, 'service', 'inspect', 'web'), '"mixed": "yes"')
  }
  t.same(await containersOf(hosts), before, 'no container was replaced')
})
