// The test runner imports this file before any code has been generated.
import { join } from 'node:path'
import { condaPackage } from './conda.ts'
import { ensurePackages } from './install.ts'

/** Installs Gitea and its clients, and returns the path of its program. */
export async function giteaProgram(log: (line: string) => void): Promise<string> {
  await ensurePackages(['git', 'openssh-client', 'curl'], log)
  return join(await condaPackage('gitea=1.25', log), 'bin/gitea')
}
