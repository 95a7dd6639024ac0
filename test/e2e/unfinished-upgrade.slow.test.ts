// Goal: a cluster whose earlier upgrades were never finished can be upgraded to this
// build and downgraded again, without a replaced container or a lost write.
// Method: three managers start on the original build of 0.2, then run that of 0.3 without `upgrade
// --finish`. Two are upgraded, and one of them leads the third. After a downgrade, they are
// upgraded through each release to the previous one. The same is repeated from there, and this
// build finishes the upgrade.
import { resolve } from 'node:path'
import t from 'tap'
import type { Host } from '../lab/host.ts'
import { containersOf, untilReady } from '../load/upgrade.ts'
import { unpackProgram } from '../released/program.ts'
import {
  PREVIOUS_RELEASE,
  RELEASE_0_2,
  RELEASE_0_3,
  RELEASE_0_4,
  RELEASE_0_5,
} from '../released/releases.ts'
import { Cluster, until } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'

const CURRENT = resolve(import.meta.dirname, '../../deploy/skein')

t.test('an unfinished upgrade is converted, and can still be downgraded', async t => {
  const lab = await labFor(t, 'unfinished', 3)
  const { hosts } = lab
  const { dir } = lab.host('h1')
  const oldest = await unpackProgram(RELEASE_0_2, dir)
  const older = await unpackProgram(RELEASE_0_3, dir)
  const intermediate = [
    await unpackProgram(RELEASE_0_4, dir),
    await unpackProgram(RELEASE_0_5, dir),
  ]
  const previous = await unpackProgram(PREVIOUS_RELEASE, dir)
  const cluster = await Cluster.up(lab, { managers: 3, launcher: oldest })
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
  for (const host of hosts) await install(host, older)
  const old = await leader()
  t.equal(await isUnfinished(old), true)

  const upgraded = hosts.filter(host => host !== old)
  for (const host of upgraded) await install(host, CURRENT)
  await install(old, older)
  t.not((await leader()).name, old.name, 'this build leads')
  t.equal(await isUnfinished(old), false, 'release 0.3 has applied the conversion')
  await cluster.run(old, 'service', 'update', '--detach', '--label-add', 'mixed=yes', 'web')

  for (const host of upgraded) await install(host, older)
  for (const host of hosts) {
    t.equal(await isUnfinished(host), false)
    t.match(await cluster.run(host, 'service', 'inspect', 'web'), '"mixed": "yes"')
  }

  for (const launcher of [...intermediate, previous])
    for (const host of hosts) await install(host, launcher)
  const last = await leader()
  for (const host of hosts) if (host !== last) await install(host, CURRENT)
  await install(last, previous)
  t.not((await leader()).name, last.name, 'this build leads the previous release')
  t.equal(await isUnfinished(last), true, 'the previous format is kept')
  t.match(await cluster.run(await leader(), 'upgrade', '--finish'), 'Upgrade finalized')
  for (const host of hosts) if (host !== last) await install(host, previous)
  for (const host of hosts) t.equal(await isUnfinished(host), false)
  t.same(await containersOf(hosts), before, 'no container was replaced')
})
