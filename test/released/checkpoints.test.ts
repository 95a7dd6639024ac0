// Goal: the checkpoints, stack backups and pre_start steps that release 0.6 introduced are kept,
// and this build takes over that release's cluster without restarting a task.
// Method: open its recorded data directory and backup with the same code as the daemon. Then run
// this build's control loops on the backup's state, in virtual time.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { nameOf } from '../../services/kinds/object-names.ts'
import { readDataDir } from './open.ts'
import { releaseFile } from './releases.ts'
import { directory, unpackState } from './state.ts'
import { anUpgradedCluster, checkNoRestart, type Objects } from './upgraded-cluster.ts'

const RELEASE = '67b0da4b'

function checkObjects(t: Test, objects: Objects): void {
  const stack = objects.stack.find(each => nameOf(each) === 'notes')
  t.match(stack, {
    checkpointSettings: { enabled: true },
    backupSettings: { backup: { repository: '/var/tmp/skein-backups/notes' } },
    checkpoints: { length: 1 },
  })
  const volumes = directory(t)
  const archive = releaseFile(RELEASE, 'engine-volumes.tar.gz')
  execFileSync('tar', ['-xf', archive, '--strip-components=1', '-C', volumes])
  t.strictSame(
    stack?.checkpoints[0]?.data.map(({ copy }) =>
      readFileSync(join(volumes, copy, '_data/f'), 'utf8'),
    ),
    ['one\n'],
    "the checkpoint refers to its copy among the engine's volumes",
  )
  const app = objects.service.find(each => nameOf(each) === 'notes_app')
  t.match(app?.spec?.task?.container?.preStart, { steps: [{ command: ['touch', '/d/ready'] }] })
}

t.test('the data directory has the checkpoint, the stack backup and the step', async t => {
  const opened = await readDataDir(unpackState(t, RELEASE))
  checkObjects(t, (opened as { readonly store: Objects }).store)
})

t.test("this build's control loops keep them, and restart no task", async t => {
  const cluster = await anUpgradedCluster(t, RELEASE)
  checkNoRestart(t, cluster)
  checkObjects(t, cluster.world.store.captureSnapshot().objects)
})
