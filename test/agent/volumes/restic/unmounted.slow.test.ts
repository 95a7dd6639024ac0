// Goal: a daemon in a container never backs up into the container's own filesystem.
// Method: run the real shell probe with the image's environment, and a restic that only responds.
import { spawnSync } from 'node:child_process'
import t from 'tap'
import type { Commands } from '../../../../agent/tools/commands.ts'
import { Restic } from '../../../../agent/volumes/restic/restic.ts'
import { systemClock } from '../../../../runtime/clock.ts'

function open(repository: string, SKEIN_HOST_ROOT: string): Promise<unknown> {
  const options = { env: { ...process.env, SKEIN_HOST_ROOT }, encoding: 'utf8' } as const
  const commands: Commands = {
    async run(argv) {
      const isProbe = argv[2]?.includes('uname -n; d=')
      const stdout = isProbe ? spawnSync('sh', argv.slice(1), options).stdout : '{"id":"a"}'
      return { code: 0, stdout, stderr: '' }
    },
  }
  const { signal } = new AbortController()
  return new Restic(
    { commands, clock: systemClock },
    { repository, environment: {} },
    signal,
  ).open()
}

t.test('only an unmounted directory in a container is rejected', async t => {
  await t.rejects(open('/no-such-backups/db', '/host'), /inside the daemon's container/)
  await t.resolves(open('/no-such-backups/db', '/'))
  await t.resolves(open('/dev/shm/db', '/host'))
})
