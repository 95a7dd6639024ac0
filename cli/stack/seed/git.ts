// Asks Git which of a path's files it tracks.
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, realpathSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { sanitizeLine } from '../../../runtime/text.ts'
import { SEED_LIMITS, parentKey, pathKey } from '../../../services/project/seed.ts'
import type { CommandContext } from '../../context.ts'
import type { SeedSource } from './walk.ts'

const TIMEOUT_MS = 60_000
const HISTORY = { commits: 200, versionsPerFile: 10 } as const

export interface GitWorkTree {
  /** The keys of the tracked files and of the directories above them. */
  readonly tracked: ReadonlySet<string>
  /** The object IDs of the files in the current commit, by key. */
  readonly committed: ReadonlyMap<string, string>
  /** Returns the object IDs of the versions of a file that recent commits replaced. */
  earlierIds(key: string): Promise<readonly string[]>
  readonly hasSubmodules: boolean
  /** Why the tracked files are unknown. */
  readonly error?: string
}

/** Returns undefined if the source is not in a Git work tree. */
export async function readCheckout(
  { env, interrupt }: CommandContext,
  { source, fileName }: Pick<SeedSource, 'source' | 'fileName'>,
): Promise<GitWorkTree | undefined> {
  const path = realpathSync.native(source)
  const cwd = fileName === '' ? path : dirname(path)
  const top = workTreeOf(cwd)
  if (top === undefined) return undefined
  let history: Promise<ReadonlyMap<string, readonly string[]>> | undefined
  const checkout = {
    earlierIds: async (key: string) =>
      (await (history ??= readHistory(list, keyOf))).get(key) ?? [],
    tracked: new Set<string>(),
    committed: new Map<string, string>(),
    hasSubmodules: existsSync(join(top, '.gitmodules')),
  }
  // Git sets these variables for its hooks, relative to another directory.
  const { GIT_DIR: _dir, GIT_WORK_TREE: _tree, GIT_INDEX_FILE: _index, ...inherited } = env
  const only = fileName === '' ? ['--', '.'] : ['--', `:(literal)${basename(path)}`]
  const list = async (...args: readonly string[]): Promise<readonly string[]> => {
    const { stdout } = await promisify(execFile)('git', [...args, '-z', ...only], {
      cwd,
      env: inherited,
      encoding: 'latin1',
      maxBuffer: 2 * SEED_LIMITS.totalPathBytes,
      timeout: TIMEOUT_MS,
      signal: interrupt,
    })
    return stdout.split('\0').slice(0, -1)
  }
  const keyOf = (listed: string): string =>
    fileName === '' ? listed : pathKey(Buffer.from(fileName))
  try {
    for (const listed of await list('ls-files', '--recurse-submodules'))
      for (let key = keyOf(listed); !checkout.tracked.has(key); key = parentKey(key))
        checkout.tracked.add(key)
    // A repository without commits has no HEAD.
    for (const line of await list('ls-tree', '-r', 'HEAD').catch(() => [])) {
      const [, id, listed] = /^\d+ blob (\w+)\t(.+)$/s.exec(line) ?? []
      if (id && listed) checkout.committed.set(keyOf(listed), id)
    }
    return checkout
  } catch (cause) {
    const { code, stderr, message } = cause as NodeJS.ErrnoException & { readonly stderr?: string }
    const [reason = ''] = (stderr || message).split('\n')
    return { ...checkout, error: code === 'ENOENT' ? 'git is not installed' : sanitizeLine(reason) }
  }
}

/** Returns nothing if Git fails, so that the files are skipped. */
async function readHistory(
  list: (...args: readonly string[]) => Promise<readonly string[]>,
  keyOf: (listed: string) => string,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const format = ['--format=', '--raw', '--no-abbrev', '--no-renames', '--relative']
  const fields = await list('log', `-${HISTORY.commits}`, ...format).catch(() => [])
  const history = new Map<string, readonly string[]>()
  for (let at = 0; at < fields.length; at += 2) {
    const [, id] = /^:100\d+ \d+ (\w+) /m.exec(fields[at] ?? '') ?? []
    const key = keyOf(fields[at + 1] ?? '')
    const ids = history.get(key) ?? []
    if (id && ids.length < HISTORY.versionsPerFile) history.set(key, [...ids, id])
  }
  return history
}

/** Whether the content has this object ID. `git status` can be configured to overlook changes. */
export async function isBlob(
  id: string,
  size: number,
  content: AsyncIterable<Uint8Array>,
): Promise<boolean> {
  const hash = createHash(id.length === 40 ? 'sha1' : 'sha256').update(`blob ${size}\0`)
  for await (const chunk of content) hash.update(chunk)
  return hash.digest('hex') === id
}

function workTreeOf(directory: string): string | undefined {
  if (existsSync(join(directory, '.git'))) return directory
  return dirname(directory) === directory ? undefined : workTreeOf(dirname(directory))
}
