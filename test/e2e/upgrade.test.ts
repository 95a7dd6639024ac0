// Goal: a cluster running the previous release can be upgraded to this build and downgraded again
// without a failed request, a replaced container or a lost write.
// Method: runs that release's original build on four real hosts, and sends requests and writes
// throughout. `npm run load -- --upgrade` does the same on six hosts.
import { join, resolve } from 'node:path'
import t from 'tap'
import { runOk } from '../lab/run.ts'
import { loadWhileUpgrading } from '../load/upgrade.ts'
import { PREVIOUS_RELEASE, releaseFile } from '../released/releases.ts'
import { Cluster } from '../support/cluster.ts'
import { labFor } from '../support/e2e.ts'

const CURRENT = resolve(import.meta.dirname, '../../deploy/skein')

t.test(`upgrade from ${PREVIOUS_RELEASE.version} and downgrade under load`, async t => {
  const lab = await labFor(t, 'upgrade', 4)
  const { dir } = lab.host('h1')
  await runOk(['tar', '-xf', releaseFile(PREVIOUS_RELEASE.commit, 'program.tar.xz'), '-C', dir])
  const released = join(dir, 'deploy/skein')
  const cluster = await Cluster.up(lab, { managers: 3, launcher: released })

  const plan = { perSecond: 60, streamSeconds: 0, encrypted: false }
  const log = (line: string): void => t.comment(line)
  const result = await loadWhileUpgrading(cluster, [CURRENT, released], { ...plan, log })
  const { sent, failures, replaced, writes } = result
  t.same(failures.slice(0, 20), [], `${failures.length} of ${sent} requests failed`)
  t.ok(sent > 300, `${sent} requests were sent`)
  t.same(replaced, [], 'no container was replaced')
  t.same(writes.lost, [], `${writes.acknowledged} writes were acknowledged`)
  t.ok(writes.acknowledged > 20, `the slowest write took ${writes.longestMs} ms`)
})
