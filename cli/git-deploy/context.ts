import type { CommandContext } from '../context.ts'

/**
 * Returns the context with which Compose files are read. For a Git link, it has the link's
 * variables instead of the environment, and can read only the checkout.
 */
export function projectContext(context: CommandContext): CommandContext {
  if (context.attempt === undefined) return context
  const { variables, files } = context.attempt
  return {
    ...context,
    env: variables,
    async readFile(path) {
      files.require(path)
      return context.readFile(path)
    },
    readFileSync(path) {
      files.require(path)
      return context.readFileSync(path)
    },
    findPath(path) {
      // A mounted directory may have a symbolic link that is meant for the container's files.
      if (!files.contains(path)) return { kind: 'other' }
      files.require(path)
      return context.findPath(path)
    },
  }
}
