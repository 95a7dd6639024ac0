// `COPY . .` fails on a database's files that the user cannot read, so a build leaves them out.
// Readable data stays in the context, because the Dockerfile may need it.
import { closeSync, constants, openSync, readdirSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { ComposeBuild } from '../../../services/compose/stack.ts'
import { ignoreLine } from './dockerignore.ts'
import { readRecipe } from './read.ts'

/**
 * Only an ignore file can exclude paths, and the one beside a Dockerfile takes precedence. Both are
 * therefore written to `directory`, if anything has to be excluded.
 */
export function withoutUnreadableData(
  build: ComposeBuild,
  writtenPaths: readonly string[],
  directory: string,
): ComposeBuild {
  const unreadable = writtenPaths.flatMap(unreadableEntries)
  if (unreadable.length === 0) return build
  const { dockerfile, dockerignore } = readRecipe(build)
  const lines = unreadable.map(path => ignoreLine(relative(build.context, path)))
  const file = join(directory, 'Dockerfile')
  writeFileSync(file, dockerfile)
  writeFileSync(`${file}.dockerignore`, [dockerignore, ...lines, ''].join('\n'))
  const flags = build.flags.filter((word, index, all) => ![word, all[index - 1]].includes('--file'))
  return { ...build, flags: [...flags, '--file', file], dockerfile: undefined }
}

function unreadableEntries(path: string): readonly string[] {
  try {
    return readdirSync(path, { withFileTypes: true }).flatMap(entry => {
      const child = `${path}/${entry.name}`
      if (entry.isDirectory()) return unreadableEntries(child)
      return entry.isFile() && isUnreadable(child) ? [child] : []
    })
  } catch {
    return isUnreadable(path) ? [path] : []
  }
}

function isUnreadable(path: string): boolean {
  try {
    closeSync(openSync(path, constants.O_RDONLY | constants.O_NONBLOCK))
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES'
  }
}
