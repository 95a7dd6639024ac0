import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { runOk } from '../lab/run.ts'
import { type RecordedRelease, releaseFile } from './releases.ts'

/** Unpacks a release's original build below `parent`, and returns the path of its launcher. */
export async function unpackProgram({ commit }: RecordedRelease, parent: string): Promise<string> {
  const dir = join(parent, commit)
  await mkdir(dir)
  await runOk(['tar', '-xf', releaseFile(commit, 'program.tar.xz'), '-C', dir])
  return join(dir, 'deploy/skein')
}
