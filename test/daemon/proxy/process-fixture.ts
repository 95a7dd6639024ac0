// Creates a HostHaproxy with a temporary run directory.
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { hostCommands } from '../../../agent/tools/commands.ts'
import { HostHaproxy, proxyDir } from '../../../daemon/proxy/process.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { systemPrivateFiles } from '../../../runtime/private-files.ts'

export function setUp(
  t: Test,
  program: string,
  name = 'run',
): { haproxy: HostHaproxy; dir: string } {
  const root = mkdtempSync('/dev/shm/skein-')
  const dir = proxyDir(join(root, name))
  const deps = { commands: hostCommands, clock: systemClock, files: systemPrivateFiles }
  const haproxy = new HostHaproxy({ ...deps, dir, program })
  t.teardown(async () => {
    await haproxy.stop()
    rmSync(root, { recursive: true })
  })
  return { haproxy, dir }
}
