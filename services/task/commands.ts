// Labels of the containers that run hooks and one-off commands.
// @see docs/design/volumes.md#databases
import type { Task } from '../../proto/index.ts'

/** Marks the container of a hook or a one-off command. */
export const COMMAND_LABEL = 'io.skein.command'
/** Marks a command that may write to a database that a task uses. */
export const FORCE_LABEL = 'io.skein.command.force'
/** The database directories that are read-only in a command's container, one per line. */
export const READ_ONLY_LABEL = 'io.skein.command.read-only'

/** Whether the task is a hook or a one-off command, which borrows the volumes of a service. */
export function isCommand({ spec, oneOffSource }: Task): boolean {
  return Boolean(oneOffSource) || spec?.container?.labels[COMMAND_LABEL] !== undefined
}

/** Returns a service's variables with those of a command, which take precedence. */
export function overriddenEnv(env: readonly string[], own: readonly string[]): readonly string[] {
  const keyOf = (entry: string): string | undefined => entry.split('=')[0]
  const overridden = new Set(own.map(keyOf))
  return [...env.filter(entry => !overridden.has(keyOf(entry))), ...own]
}

export function readOnlyAdvice(label: string): string {
  return `the database in ${label.replaceAll('\n', ', ')} was mounted read-only, because a task uses it; to write there, stop the service first, or add --force (for a hook, force: true; for a pre_start step, x-skein: { force: true })`
}
