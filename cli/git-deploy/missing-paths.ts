import { existsSync } from 'node:fs'
import { relative, resolve } from 'node:path'
import type { ClassifiedStack } from '../../services/compose/request/locate.ts'
import type { CommandContext } from '../context.ts'
import { Failure } from '../failure.ts'

/**
 * Rejects a commit that lacks a path whose deployed files would be kept, because the stack would
 * run files of another commit. A path that Git ignores is not expected in any commit.
 * @param root the checkout
 * @param directory the project directory
 * @throws Failure
 */
export async function requireMountedPaths(
  context: CommandContext,
  { kept, locations }: ClassifiedStack,
  root: string,
  directory: string,
): Promise<void> {
  const dataFiles = locations
    .filter(({ name, fileName }) => fileName !== '' && !existsSync(resolve(directory, name)))
    .map(({ name }) => name)
  const why: string[] = []
  for (const name of [...kept, ...dataFiles]) {
    const path = relative(root, resolve(directory, name))
    if (await isIgnored(context, root, path)) continue
    why.push(
      `${name} is missing or empty; commit its files, or correct or remove the mount; to keep the deployed files instead, add /${path} to the repository's .gitignore`,
    )
  }
  if (why.length > 0) throw new Failure('the commit lacks a mounted path', { why })
}

/** Checks a name below the path, which the patterns `path`, `path/` and `path/*` all match. */
function isIgnored(context: CommandContext, root: string, path: string): Promise<boolean> {
  const args = ['-C', root, 'check-ignore', '--quiet', '--no-index', `./${path}/any`]
  return context.runProgram('git', args, '').then(
    () => true,
    () => false,
  )
}
