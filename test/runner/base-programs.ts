// The unit tier runs with a PATH that has only Node and a few programs of a minimal Debian. A test
// that needs anything else then fails on its author's machine too.
import { mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { programPath } from '../lab/install.ts'

const BASE_PROGRAMS =
  'bash cat dirname du env find flock grep gzip logger mkdir mktemp nice perl printf readlink rm rmdir script sed seq sh sleep stat tar touch'

/** Creates `dir` with links to the programs. @returns the value for PATH */
export function linkBasePrograms(dir: string): string {
  mkdirSync(dir)
  symlinkSync(process.execPath, join(dir, 'node'))
  for (const name of BASE_PROGRAMS.split(' ')) {
    const path = programPath(name)
    if (path !== undefined) symlinkSync(path, join(dir, name))
  }
  return dir
}
