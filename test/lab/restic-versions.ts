import { dirname, join } from 'node:path'
import { condaPackage } from './conda.ts'
import { ensurePackages, programPath } from './install.ts'

/**
 * Returns the directories of two restic versions: the distribution's (0.14 in Debian 12) and 0.18,
 * which Debian 13 ships.
 */
export async function resticDirectories(log: (line: string) => void): Promise<readonly string[]> {
  await ensurePackages(['restic', 'python3', 'strace'], log)
  return [dirname(programPath('restic') ?? ''), join(await condaPackage('restic=0.18', log), 'bin')]
}
