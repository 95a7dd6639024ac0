// Reports which Compose files a deploy has read, where the user cannot tell from the command.
import { posix } from 'node:path'
import { shellQuote } from '../../runtime/text.ts'
import type { LoadedProject } from '../../services/compose/deploy/project.ts'
import type { CommandContext } from '../context.ts'
import { posixPath } from '../local-files.ts'

/** @param given the files on the command line */
export function fileListing(
  context: CommandContext,
  { stack }: LoadedProject,
  given: readonly string[],
): string {
  if (!context.attempt && stack.fileNames.length <= Math.max(1, given.length)) return ''
  return `Compose files: ${stack.fileNames.map(relativeName).join(', ')}\n`
}

/** An override file usually holds development settings, such as a database's published port. */
export function overrideWarnings(
  context: CommandContext,
  { stack, files, hasImplicitOverride }: LoadedProject,
): readonly string[] {
  if (!context.attempt || !hasImplicitOverride) return []
  const [base = '', override = ''] = files.map(({ fileName }) => relativeName(fileName))
  return [
    `${override} is applied because it is in the repository; to keep it, list both files with --file, or to ignore it, run: skein git link ${shellQuote(stack.name)} --file ${base}`,
  ]
}

const relativeName = (path: string): string =>
  path === '-' ? 'standard input' : posix.relative(posixPath('.'), path)
