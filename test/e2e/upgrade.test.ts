// Goal: a cluster running the previous release can be upgraded to this build and downgraded again
// without a failed request, a replaced container or a lost write. Stacks stay isolated, and
// deploying an unchanged project with either version replaces nothing.
// Method: runs that release's original build on four real hosts, and sends requests and writes
// throughout. `npm run load -- --upgrade` does the same on six hosts.
// Runs alone: the cluster must get through restarts within its default timeouts.
import { resolve } from 'node:path'
import t from 'tap'
import { loadWhileUpgrading } from '../load/upgrade.ts'
import { unpackProgram } from '../released/program.ts'
import { PREVIOUS_RELEASE } from '../released/releases.ts'
import { Cluster } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'
import { containerOn, eventually, INGRESS } from './isolation/containers.ts'
import { LabProject, pages, sleeper } from './kept-data/project.ts'

const CURRENT = resolve(import.meta.dirname, '../../deploy/skein')

t.test(`upgrade from ${PREVIOUS_RELEASE.version} and downgrade under load`, async t => {
  const lab = await labFor(t, 'upgrade', 4)
  const released = await unpackProgram(PREVIOUS_RELEASE, lab.host('h1').dir)
  const cluster = await Cluster.up(lab, { managers: 3, launcher: released })

  const checkIsolation = await isolationCheck(cluster)
  const site = new LabProject(cluster, lab.host('h1'), 'site')
  site.define({ web: sleeper('node.hostname==h2', { volumes: ['./pages:/pages:ro', '/state'] }) })
  site.write(pages('pages', 'page'))
  t.match(await site.run(released, 'deploy'), 'project files (150 files')
  await site.inside('web', 'echo kept > /state/file')
  const check = async (launcher?: string): Promise<void> => {
    await checkIsolation()
    if (launcher) await site.run(launcher, 'deploy')
    t.equal(await site.inside('web', 'cat /state/file; cat /pages/* | grep -c page'), 'kept\n150')
  }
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
async function isolationCheck(cluster: Cluster): Promise<() => Promise<void>> {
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
  return async () => {
    for (const [from, { IPAddress: to }] of paths) {
      await eventually(`${to} is isolated`, async () => !(await from.reaches(to)))
      await from.untilReaches(`${host.address}:8192`)
    }
  }
}
