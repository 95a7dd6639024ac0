// Reads the arguments of a developer command, such as `npm run bench`.
import { type ParseArgsConfig, parseArgs } from 'node:util'
import { messageOf } from '../../runtime/errors.ts'

/** Differs from 1, with which the commands report that a check has failed. */
const USAGE_EXIT_CODE = 125

/** Like `parseArgs`, but prints the usage and exits on `--help` or an invalid argument. */
export function readArguments<const T extends ParseArgsConfig>(
  usage: string,
  config: T,
): ReturnType<typeof parseArgs<T>> {
  if (process.argv.slice(2).some(word => word === '--help' || word === '-h')) {
    console.log(usage)
    process.exit(0)
  }
  try {
    return parseArgs(config)
  } catch (error) {
    return exitWithUsage(usage, messageOf(error))
  }
}

export function exitWithUsage(usage: string, reason?: string): never {
  console.error(reason === undefined ? usage : `${reason}\n${usage}`)
  process.exit(USAGE_EXIT_CODE)
}
