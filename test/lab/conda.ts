// Fetches tools from conda-forge when Debian has no usable build. They are stored in the lab root
// directory, not installed system-wide.
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { LabError } from './errors.ts'
import { withInstallLock } from './install-lock.ts'
import { isOnPath, programPath } from './install.ts'
import { labRoot } from './layout.ts'
import { run, runOk } from './run.ts'

const DOWNLOAD_TIMEOUT_MS = 10 * 60_000

/**
 * Returns the path of an rclone binary that supports `serve s3`, which Debian's builds omit.
 * @throws {LabError} if the machine has neither such a binary nor micromamba
 */
export async function rcloneWithS3(log: (line: string) => void): Promise<string> {
  const own = programPath('rclone')
  if (own !== undefined && /^ +s3 /m.test((await run([own, 'serve', '--help'])).stdout)) return own
  return join(await condaPackage('rclone', log), 'bin/rclone')
}

/** Returns the directory in which condaPackage() stores a package. */
export function condaPrefix(name: string): string {
  return join(labRoot(), 'conda', name)
}

/** @returns the directory of a package, such as "rclone" or "restic=0.18" */
export async function condaPackage(name: string, log: (line: string) => void): Promise<string> {
  const prefix = condaPrefix(name)
  const complete = join(prefix, '.complete')
  if (existsSync(complete)) return prefix
  if (!isOnPath('micromamba'))
    throw new LabError(
      `${name} is required and Debian's build is not suitable; install micromamba so that it can be fetched from conda-forge`,
    )
  await withInstallLock(async () => {
    if (existsSync(complete)) return
    log(`fetching ${name} from conda-forge`)
    rmSync(prefix, { recursive: true, force: true })
    const create = ['micromamba', 'create', '--yes', '--quiet', '--prefix', prefix]
    await runOk([...create, '--channel', 'conda-forge', name], { timeoutMs: DOWNLOAD_TIMEOUT_MS })
    writeFileSync(complete, '')
  })
  return prefix
}
