// Helpers for tests that use the real restic binary. They provide both supported restic versions,
// and repositories that open quickly.
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { delimiter, join } from 'node:path'
import type { Test } from 'tap'
import { newRepository } from '../../agent/volumes/restic/new-repository.ts'
import { DEFAULT_PASSWORD } from '../../services/backup/password.ts'
import { systemRandom } from '../../runtime/random.ts'
import { resticDirectories } from '../lab/restic-versions.ts'

/**
 * Defines the same tests for each version of restic. Each version is placed first on PATH while its
 * tests run.
 */
export async function withEachRestic(t: Test, define: (t: Test) => void): Promise<void> {
  const path = process.env['PATH']
  for (const directory of await resticDirectories(line => t.comment(line))) {
    const version = execFileSync(join(directory, 'restic'), ['version'], { encoding: 'utf8' })
    await t.test(version.split(' ', 2).join(' '), { timeout: 0 }, async t => {
      process.env['PATH'] = `${directory}${delimiter}${path}`
      define(t)
    })
  }
  process.env['PATH'] = path
}

/**
 * Creates a temporary directory on disk. The default temporary directory may be a tmpfs, where file
 * timestamps behave differently.
 */
export function diskDirectory(t: Test): string {
  const path = mkdtempSync('/var/tmp/skein-restic-')
  t.teardown(() => rmSync(path, { recursive: true, force: true }))
  return path
}

/** Runs the restic binary on PATH as a user would. */
export function plainRestic(repository: string, args: readonly string[], cwd = '/'): string {
  return execFileSync('restic', ['--repo', repository, '--no-cache', ...args], {
    cwd,
    env: { ...process.env, RESTIC_PASSWORD: DEFAULT_PASSWORD },
    encoding: 'utf8',
    timeout: 120_000,
  })
}

/**
 * Creates a repository with very cheap key derivation.
 * @returns a function that adds a lock with the given fields
 */
export function cheapRepository(path: string): (lock: object) => void {
  const repository = newRepository(systemRandom)
  for (const name of ['data', 'index', 'keys', 'locks', 'snapshots'])
    mkdirSync(join(path, name), { recursive: true })
  for (const [name, content] of repository.files) writeFileSync(join(path, name), content)
  return lock => {
    const content = repository.seal(lock)
    writeFileSync(join(path, 'locks', createHash('sha256').update(content).digest('hex')), content)
  }
}

/** Returns the paths of the repository's files under a directory, largest first. */
export function repositoryFiles(directory: string): readonly string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter(name => /[\da-f]{64}$/.test(name))
    .map(name => join(directory, name))
    .filter(path => statSync(path).isFile())
    .toSorted((a, b) => statSync(b).size - statSync(a).size)
}

/** Inverts four bytes in the middle of a file and keeps its time, as a failing disk would. */
export function damageFile(path = ''): void {
  const [content, { atime, mtime }] = [readFileSync(path), statSync(path)]
  content.writeInt32BE(~content.readInt32BE(content.length >> 1), content.length >> 1)
  writeFileSync(path, content)
  utimesSync(path, atime, mtime)
}
