// Temporary copies of the recorded data directories, which are modified when they are opened.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { releaseFile } from './releases.ts'

export function directory(t: Test): string {
  const path = mkdtempSync(join(tmpdir(), 'skein-released-'))
  t.teardown(() => rmSync(path, { recursive: true }))
  return path
}

export function unpackState(t: Test, release: string): string {
  const dataDir = directory(t)
  // Each archive has one top-level directory: `.` or `skein`.
  const archive = releaseFile(release, 'state.tar.gz')
  execFileSync('tar', ['-xf', archive, '--strip-components=1', '-C', dataDir])
  return dataDir
}
