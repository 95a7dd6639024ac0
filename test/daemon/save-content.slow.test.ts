// Goal: a scheduled backup stores content with the state, and a backup whose content is missing
// saves the state without expiring the snapshots that have the content.
// Method: write and read a repository with the real restic.
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import t from 'tap'
import { hostCommands } from '../../agent/tools/commands.ts'
import { Restic } from '../../agent/volumes/restic/restic.ts'
import { stateSaver } from '../../daemon/member/save-state.ts'
import { STATE_FILE, downloadContent, listStates } from '../../daemon/member/state-repository.ts'
import { make } from '../../proto/codec.ts'
import { v1 } from '../../proto/index.ts'
import { systemClock as clock } from '../../runtime/clock.ts'
import { ensurePackages } from '../lab/install.ts'

await ensurePackages(['restic'])

t.test('stores content with the state', { timeout: 240_000 }, async t => {
  const dir = t.testdir()
  const [runDir, dataDir] = [join(dir, 'run/skein'), join(dir, 'var/lib/a,b')]
  const location = { repository: join(dir, 'repository'), environment: { RESTIC_PASSWORD: 'x' } }
  const settings = make(v1.VolumeBackup, {
    repository: location.repository,
    keep: 1,
    withContent: true,
  })
  const { signal } = new AbortController()
  const streams = {
    state: () => Readable.from([Buffer.from('state')]),
    content: () => Readable.from([Buffer.from('content')]),
  }
  const save = (minFreeMib: number) =>
    stateSaver(
      streams,
      { runDir, dataDir, minFreeMib },
      clock,
      () => 'c1',
    )(settings, location.environment, signal)
  const { snapshot } = await save(0)
  await t.rejects(save(2 ** 40), { message: /not enough free space/ })
  t.same([...readdirSync(runDir), ...readdirSync(join(dataDir, 'backup-content'))], [])

  const restic = new Restic({ commands: hostCommands, clock }, location, signal)
  const [newest] = (await listStates(restic)).backups
  const target = join(dir, 'download')
  await downloadContent(restic, newest?.id ?? '', target)
  t.notOk(existsSync(target), 'the second backup has only the state')
  await downloadContent(restic, snapshot, target)
  t.equal(readFileSync(target, 'utf8'), 'content')
  t.equal(String(await restic.readFile(snapshot, STATE_FILE, 100)), 'state')
})
