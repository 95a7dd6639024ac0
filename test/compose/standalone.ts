// Runs `skein stack export` against an in-memory manager, and lets Compose 5 read the result.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Api } from '../../cli/connection.ts'
import { systemClock } from '../../runtime/clock.ts'
import { messageOf, StatusError } from '../../runtime/errors.ts'
import { runCli } from '../histories/client.ts'
import { Disk } from '../histories/disk.ts'
import { condaPackage } from '../lab/conda.ts'
import { type ComposeConfig, composeConfig } from './compose-config.ts'
import type { RoleName, StackConsole } from './round-trip.ts'

/** @throws if the export fails, or Compose rejects it */
export async function exportedConfig(
  { controlAs }: StackConsole,
  role: RoleName,
  stack: string,
  env: Readonly<Record<string, string>> = { SKEIN_HIDDEN_VALUE: 'replaced' },
): Promise<ComposeConfig> {
  const program = join(await condaPackage('docker-compose=5', () => {}), 'bin/docker-compose')
  const docker = () => Promise.reject(new StatusError('NotFound', 'the cluster has no engines'))
  const api = { control: controlAs(role), docker, close() {} } as unknown as Api
  const dir = mkdtempSync(join(tmpdir(), 'skein-standalone-'))
  try {
    const machine = { disk: new Disk(), api, clock: systemClock }
    const { exit, output } = await runCli(['stack', 'export', stack, dir], machine)
    if (exit !== 0) throw new Error(output)
    const file = join(dir, 'compose.yaml')
    // The version of Compose that conda-forge has does not know `umask` yet. A sample also has
    // an empty `cgroup`, which only Skein accepts.
    writeFileSync(
      file,
      readFileSync(file, 'utf8').replace(/^ {4}(?:umask: .*|cgroup: ["']{2})\n/gm, ''),
    )
    return await composeConfig(program, { files: [file], env })
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

export function composeErrors(
  manager: StackConsole,
  role: RoleName,
  stack: string,
): Promise<readonly string[]> {
  return exportedConfig(manager, role, stack).then(
    () => [],
    error => [`stack export: ${messageOf(error)}`],
  )
}
