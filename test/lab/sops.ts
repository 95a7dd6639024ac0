// Encrypts files with the real `sops`, which is also on the PATH of lab hosts once it is installed.
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import type { SopsFormat } from '../../services/format/sops.ts'
import { condaPackage } from './conda.ts'
import { ensurePackages } from './install.ts'

export interface SopsKey {
  /** The private age key, as a value for SOPS_AGE_KEY. */
  readonly ageKey: string
  /** The directory that contains `sops`. */
  readonly directory: string
  readonly encrypt: (content: string | Uint8Array, format: SopsFormat) => string
}

/** Installs `sops` and `age-keygen`, and returns the directory that contains `sops`. */
export async function installSops(log: (line: string) => void): Promise<string> {
  await ensurePackages(['age'], log)
  return join(await condaPackage('go-sops', log), 'bin')
}

/** Generates a new age key. */
export async function sopsKey(log: (line: string) => void): Promise<SopsKey> {
  const directory = await installSops(log)
  const options = { encoding: 'utf8', stdio: 'pipe', timeout: 60_000 } as const
  const generated = execFileSync('age-keygen', options)
  const [recipient = ''] = /age1\w+/.exec(generated) ?? []
  const [ageKey = ''] = /AGE-SECRET-KEY-\w+/.exec(generated) ?? []
  const encrypt: SopsKey['encrypt'] = (input, format) => {
    const types = ['--input-type', format, '--output-type', format]
    const words = ['encrypt', '--age', recipient, ...types, '--filename-override', 'file']
    return execFileSync(join(directory, 'sops'), words, { ...options, input })
  }
  return { ageKey, directory, encrypt }
}
