// Goal: a --before command fails if any part of a pipeline fails, or the backup says that it could
// not check that.
// Method: run the command with real shells, in a PATH that stands for an image.
import { spawnSync } from 'node:child_process'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import t, { type Test } from 'tap'
import { runBefore } from '../../../agent/volumes/before-command.ts'
import type { EngineVolumes } from '../../../agent/volumes/engine-volumes.ts'
import { backupState } from '../../../cli/backup/operation.ts'
import { afterRun } from '../../../manager/data/volumes/backup/schedule.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { StatusError } from '../../../runtime/errors.ts'

/** Newer versions of dash have pipefail, so this one rejects the option as older ones do. */
const PLAIN_SH = '#!/bin/dash\ncase $2 in "set -o pipefail"*) exit 2 ;; esac\nexec /bin/dash "$@"\n'

function anImage(t: Test, { sh, hasBash }: { readonly sh: string; readonly hasBash?: boolean }) {
  const dir = t.testdir()
  writeFileSync(`${dir}/sh`, sh, { mode: 0o755 })
  if (hasBash) symlinkSync('/bin/bash', `${dir}/bash`)
  const volumes: Partial<EngineVolumes> = {
    running: async () => [{ id: 'c', name: 'db', service: '', state: 'running', isWriter: true }],
    async exec(_, command) {
      const { status, stderr } = spawnSync(`${dir}/sh`, ['-c', command], {
        cwd: dir,
        env: { PATH: dir },
        stdio: ['ignore', 'ignore', 'pipe'],
      })
      if (status !== 0)
        throw new StatusError(
          'FailedPrecondition',
          `exited with code ${status}: ${stderr.toString()}`,
        )
    },
  }
  const deps = { clock: new SimClock(), volumes: volumes as EngineVolumes }
  const run = (before: string) =>
    runBefore(deps, 'db', make(v1.BackupOrder, { backup: { before } }), AbortSignal.any([]))
  return { run, dir }
}

for (const [name, image] of Object.entries({
  sh: { sh: '#!/bin/bash\nexec /bin/bash --posix -O xpg_echo "$@"\n' },
  bash: { sh: PLAIN_SH, hasBash: true },
}))
  t.test(`a failed dump in a pipeline is an error if ${name} has pipefail`, async t => {
    const { run, dir } = anImage(t, image)
    await t.rejects(run('(exit 3) | /bin/cat > dump'), /exited with code 3/)
    t.strictSame(await run(String.raw`echo 'a\tb' "it's" | /bin/cat >> dump # comment`), {})
    t.equal(readFileSync(`${dir}/dump`, 'utf8'), "a\tb it's\n", 'it ran once, as sh would run it')
  })

t.test('without pipefail, the backup says that the command was not fully checked', async t => {
  const { run } = anImage(t, { sh: PLAIN_SH })
  await t.rejects(run('exit 3'), /exited with code 3/)
  const result = { snapshot: 'a1', totalBytes: 1, addedBytes: 1, ...(await run('(exit 3) | :')) }
  const backup = afterRun(make(v1.VolumeBackup, { runId: 'r' }), { result }, 1)
  t.match(backupState('db', null, backup, 'r'), { result: { uncheckedCommand: true } })
  const checked = { result: { snapshot: 'a2', totalBytes: 1, addedBytes: 1 } }
  t.notOk(afterRun({ ...backup, runId: 's' }, checked, 2).uncheckedCommand, 'until the next one')
})
