// Asks Git which of a path's files it tracks.
import { execFile } from 'node:child_process'
import { existsSync, realpathSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { sanitizeLine } from '../../../runtime/text.ts'
import { SEED_LIMITS, parentKey, pathKey } from '../../../services/model/seed.ts'
import type { CommandContext } from '../../context.ts'
import type { SeedSource } from './walk.ts'

const TIMEOUT_MS = 60_000

export interface GitCheckout {
  /** The keys of the tracked files and of the directories above them. */
  readonly tracked: ReadonlySet<string>
  readonly hasSubmodules: boolean
  /** Why the tracked files are unknown. */
  readonly error?: string
}

/** Returns undefined if the source is not in a Git work tree. */
export async function readCheckout(
  { env, interrupt }: CommandContext,
  { source, fileName }: SeedSource,
): Promise<GitCheckout | undefined> {
  const path = realpathSync.native(source)
  const cwd = fileName === '' ? path : dirname(path)
  const top = workTreeOf(cwd)
  if (top === undefined) return undefined
  const checkout = {
    tracked: new Set<string>(),
    hasSubmodules: existsSync(join(top, '.gitmodules')),
  }
  // Git sets these variables for its hooks, relative to another directory.
  const { GIT_DIR: _dir, GIT_WORK_TREE: _tree, GIT_INDEX_FILE: _index, ...inherited } = env
  const only = fileName === '' ? [] : ['--', `:(literal)${basename(path)}`]
  try {
    const { stdout } = await promisify(execFile)(
      'git',
      ['ls-files', '-z', '--recurse-submodules', ...only],
      {
        cwd,
        env: inherited,
        encoding: 'latin1',
        maxBuffer: 2 * SEED_LIMITS.totalPathBytes,
        timeout: TIMEOUT_MS,
        signal: interrupt,
      },
    )
    for (const listed of stdout.split('\0').slice(0, -1)) {
      let key = fileName === '' ? listed : pathKey(Buffer.from(fileName))
      for (; !checkout.tracked.has(key); key = parentKey(key)) checkout.tracked.add(key)
    }
    return checkout
  } catch (cause) {
    const { code, stderr, message } = cause as NodeJS.ErrnoException & { readonly stderr?: string }
    const [reason = ''] = (stderr || message).split('\n')
    return { ...checkout, error: code === 'ENOENT' ? 'git is not installed' : sanitizeLine(reason) }
  }
}

function workTreeOf(directory: string): string | undefined {
  if (existsSync(join(directory, '.git'))) return directory
  return dirname(directory) === directory ? undefined : workTreeOf(dirname(directory))
}
