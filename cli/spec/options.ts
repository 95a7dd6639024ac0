// The flags that many commands share.
import { type Command, Option } from 'commander'
import { durationParser } from '../flags/values.ts'

/** Adds `--message`, which records the reason for a change in the service's history. */
export function addMessageOption(command: Command): Command {
  return command.option(
    '--message <text>',
    "reason for the change, shown by 'skein service history SERVICE'",
  )
}

/**
 * Adds the flags shared by all commands that wait for an operation to finish.
 * @param defaultTimeout describes how long the command waits without `--timeout`
 */
export function addWaitOptions(
  command: Command,
  defaultTimeout = '10m when not run in a terminal',
): Command {
  return command
    .option('-d, --detach', 'exit immediately instead of waiting for the operation to finish')
    .option('-q, --quiet', 'suppress progress output')
    .addOption(timeoutOption(defaultTimeout))
}

/** Adds the wait flags of a command that rolls out a revision. */
export function addRolloutWaitOptions(command: Command): Command {
  const description = 'also wait for the minute in which a new revision can still fail'
  return addWaitOptions(command).addOption(
    new Option('--wait-watch', description).conflicts('detach'),
  )
}

/** @param purpose what the command waits for, if that is not the whole operation */
export function timeoutOption(defaultTimeout: string, purpose = ''): Option {
  const description = `maximum time to wait${purpose && ` for ${purpose}`} (default: ${defaultTimeout})`
  return new Option('--timeout <duration>', description).argParser(durationParser('--timeout'))
}
