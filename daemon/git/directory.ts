// The directory that holds the checkouts of running attempts.
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { atLowPriority } from '../../agent/tools/priority.ts'

const TIMEOUT_MS = 5 * 60_000

export const checkoutsDir = (dataDir: string): string => join(dataDir, 'git-checkouts')

/** Changes a tree in a separate process, because Raft's writes share Node's thread pool. */
export async function changeTree(...argv: readonly string[]): Promise<void> {
  const [program, ...args] = atLowPriority(argv)
  await promisify(execFile)(program, args, { timeout: TIMEOUT_MS })
}

export async function removeTree(path: string): Promise<void> {
  if (existsSync(path)) await changeTree('rm', '-rf', '--', path)
}

/** Returns the size of a tree that is changing. `du` fails if a file disappears, but has a sum. */
export function treeBytes(path: string): Promise<number> {
  return new Promise(resolve => {
    execFile('du', ['-sb', '--', path], { timeout: TIMEOUT_MS }, (_error, stdout) =>
      resolve(Number(stdout.split('\t')[0])),
    )
  })
}
