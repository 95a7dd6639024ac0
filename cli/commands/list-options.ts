import type { Command } from 'commander'
import type { Config, Network, Secret } from '../../proto/index.ts'
import { collect } from '../filters.ts'
import type { ListOptions } from '../output/list.ts'
import { listFormatOption } from '../output/report.ts'

export interface ListFlags extends ListOptions {
  readonly filter?: readonly string[]
  /** Whether to truncate output. False if --no-trunc is given. */
  readonly trunc: boolean
}

/** Adds the flags that all list commands share. */
export function addListOptions(command: Command, filters: readonly string[] = []): Command {
  if (filters.length > 0) {
    command.option(
      '-f, --filter <filter>',
      `filter output by ${filters.join(', ')} (repeatable)`,
      collect,
    )
  }
  return command
    .addOption(listFormatOption())
    .option('-q, --quiet', 'only display IDs, or names if the list has no IDs')
    .option('--no-trunc', 'do not truncate output')
}

/** Formats an object's labels for the LABELS column. */
export function labelsText({ spec }: Config | Network | Secret): string {
  return Object.entries(spec?.annotations?.labels ?? {})
    .map(([key, value]) => `${key}=${value}`)
    .join(',')
}
