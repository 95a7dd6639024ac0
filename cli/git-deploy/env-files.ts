// A repository does not contain the env file that has its passwords, so the link supplies it.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import type { StoredVariables } from '../../services/compose/stack.ts'
import type { Attempt } from '../context.ts'

/** @param directory the project directory */
export function storedVariables({ variables, files }: Attempt, directory: string): StoredVariables {
  // Otherwise every commit would replace the tasks of every service that has an env file.
  const { SKEIN_COMMIT: _commit, ...values } = variables
  const defaults = [directory, files.root].map(each => join(each, '.env'))
  const isIgnored = (path: string): boolean =>
    spawnSync('git', ['-C', files.root, 'check-ignore', '--quiet', '--no-index', path]).status === 0
  return {
    values: new Map(Object.entries(values)),
    // Other optional files, such as `.env.local`, hold the overrides of a developer.
    standsFor: (path, isRequired) => defaults.includes(path) || (isRequired && isIgnored(path)),
  }
}
