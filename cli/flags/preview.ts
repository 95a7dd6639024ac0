import { type Command, Option } from 'commander'
import { formatOption } from '../output/report.ts'

/** Adds `--dry-run` and its `--format` to a command that was released with `--plan`. */
export function addPlanOptions(command: Command, description: string): Command {
  return command
    .option('--dry-run', description)
    .addOption(new Option('--plan').implies({ dryRun: true }).hideHelp())
    .addOption(formatOption('--dry-run'))
}
