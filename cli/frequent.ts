// The commands that users and scripts run most often. Each starts from a small bundle of the same
// sources, which leaves out the other commands (deploy/cli-bundles.ts).
import { readGlobals } from './globals.ts'

/** The module in cli/commands that the command tree loads for each of these commands. */
export const FREQUENT_COMMANDS: Readonly<Record<string, string>> = {
  exec: 'container/exec.ts',
  logs: 'cluster/logs.ts',
  ps: 'cluster/ps.ts',
  'service ls': 'service/ls.ts',
  status: 'cluster/status.ts',
}

/** Returns the frequent command that a command line runs, if any. */
export function frequentCommand(argv: readonly string[]): string | undefined {
  try {
    const { rest } = readGlobals(argv, {})
    return Object.keys(FREQUENT_COMMANDS).find(command =>
      command.split(' ').every((word, at) => rest[at] === word),
    )
  } catch {
    // The full bundle reports the invalid flag.
    return undefined
  }
}

/** Returns the name of a frequent command's bundle, or of the bundle with all commands. */
export function bundleName(command?: string): string {
  return command?.replaceAll(' ', '-') ?? 'bundle'
}
