// The containerized daemon of in-container.e2e.test.ts. It starts a watchdog and dies.
import { mkdirSync, writeFileSync } from 'node:fs'
import { whileSuspended, type SuspensionDeps } from '../../../agent/volumes/suspension.ts'
import { installHostPrograms } from '../../../daemon/process/host-programs.ts'
import { watchPause } from '../../../daemon/watchdog/pause.ts'
import { ProcessWatchdog } from '../../../daemon/watchdog/process.ts'
import { systemClock as clock } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { systemFs as fs } from '../../../runtime/fs.ts'
import { jsonLog } from '../../../runtime/log.ts'

const step = process.argv[2]
const id = 'a'.repeat(64)
const log = jsonLog('warn')
const config = {
  hostRoot: '/proc/1/root',
  dataDir: '/run/data',
  runDir: '/run/skein',
  haproxy: 'haproxy',
}
writeFileSync('/run/check-passwords.js', '')
mkdirSync('/run/data/paused', { recursive: true })
const host = {
  ...config,
  engineSocket: '/run/engine.sock',
  isInContainer: true,
  hostPrograms: step === 'bare' ? undefined : await installHostPrograms(config, '/run', log),
  clock,
  log,
}

if (step === 'fence') {
  const watchdog = new ProcessWatchdog({ ...host, volumeListen: '127.0.0.1:2378', changed() {} })
  watchdog.arm({ containerIds: [id], stopInMs: 0 })
  process.exit()
}
const deps: SuspensionDeps = {
  claimed: new Set(),
  clock,
  fs,
  stateDir: config.dataDir,
  volumes: {
    pause: async () => console.log('paused'),
    resume: async () => undefined,
  } as unknown as SuspensionDeps['volumes'],
  watchPause: (ids, record, mode) =>
    watchPause({ ...host, isFenced: () => false }, ids, record, mode),
}
await whileSuspended(deps, 'paused', 'db', [{ id }], async () => process.exit()).catch(error =>
  console.log(messageOf(error)),
)
