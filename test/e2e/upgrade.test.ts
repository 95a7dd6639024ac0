// Goal: a cluster running the previous release can be upgraded to this build and downgraded again
// without a failed request, a replaced container or a lost write. The upgrade isolates running
// tasks.
// Method: runs that release's original build on four real hosts, and sends requests and writes
// throughout. `npm run load -- --upgrade` does the same on six hosts.
import { join, resolve } from 'node:path'
import t from 'tap'
import { runOk } from '../lab/run.ts'
import { loadWhileUpgrading } from '../load/upgrade.ts'
import { PREVIOUS_RELEASE, releaseFile } from '../released/releases.ts'
import { Cluster } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { containerOn, eventually, INGRESS } from './isolation/containers.ts'

const CURRENT = resolve(import.meta.dirname, '../../deploy/skein')

t.test(`upgrade from ${PREVIOUS_RELEASE.version} and downgrade under load`, async t => {
  const lab = await labFor(t, 'upgrade', 4)
  const { dir } = lab.host('h1')
  await runOk(['tar', '-xf', releaseFile(PREVIOUS_RELEASE.commit, 'program.tar.xz'), '-C', dir])
  const released = join(dir, 'deploy/skein')
  const cluster = await Cluster.up(lab, { managers: 3, launcher: released })

  const check = await isolationCheck(cluster)
  const plan = { perSecond: 60, streamSeconds: 0, encrypted: false }
  const log = (line: string): void => t.comment(line)
  const result = await loadWhileUpgrading(cluster, [CURRENT, released], { ...plan, log }, check)
  const { sent, failures, replaced, writes } = result
  t.same(failures.slice(0, 20), [], `${failures.length} of ${sent} requests failed`)
  t.ok(sent > 300, `${sent} requests were sent`)
  t.same(replaced, [], 'no container was replaced')
  t.same(writes.lost, [], `${writes.acknowledged} writes were acknowledged`)
  t.ok(writes.acknowledged > 20, `the slowest write took ${writes.longestMs} ms`)
})

/** Starts two stacks on the ingress network and two on the default bridge. */
async function isolationCheck(cluster: Cluster): Promise<(launcher?: string) => Promise<void>> {
  const host = cluster.firstHost()
  const start = async (stack: string, ...flags: string[]) => {
    const name = ['--name', `${stack}_app`, '--label', `com.docker.stack.namespace=${stack}`]
    const rest = ['--constraint', `node.hostname==${host.name}`, ...flags, 'skein/tools:1', 'web']
    await cluster.run(host, 'service', 'create', '--detach', ...name, ...rest)
    return containerOn(host, `${stack}_app`)
  }
  const paths = [
    [await start('red', '-p', '8191:80'), (await start('blue', '-p', '8192:80')).on(INGRESS)],
    [await start('green'), (await start('gray')).on('bridge')],
  ] as const
  return async launcher => {
    for (const [from, { IPAddress: to }] of paths) {
      if (launcher === undefined) await from.untilReaches(to)
      if (launcher === CURRENT)
        await eventually(`${to} is isolated`, async () => !(await from.reaches(to)))
      await from.untilReaches(`${host.address}:8192`)
    }
  }
}
