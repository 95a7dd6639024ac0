// Runs `skein stack export` against an in-memory manager, and lets Compose 5 read the result.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseDocument } from 'yaml'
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
    writeFileSync(file, withoutNewerKeys(readFileSync(file, 'utf8')))
    return await composeConfig(program, { files: [file], env })
  } finally {
    rmSync(dir, { recursive: true, force: true })
  }
}

/** Removes the keys that the version of Compose on conda-forge does not know yet. */
function withoutNewerKeys(text: string): string {
  const file = parseDocument(text)
  const { services } = file.toJS() as {
    services: Record<string, { cgroup?: string; pre_start?: readonly object[] }>
  }
  for (const [name, { cgroup, pre_start: steps = [] }] of Object.entries(services)) {
    file.deleteIn(['services', name, 'umask'])
    // A sample has this value, which only Skein accepts.
    if (cgroup === '') file.deleteIn(['services', name, 'cgroup'])
    for (const at of steps.keys())
      for (const key of ['entrypoint', 'cap_add', 'read_only'])
        file.deleteIn(['services', name, 'pre_start', at, key])
  }
  return file.toString()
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
