// Parses the texts of events that release 0.2 stored, and of old hook results. Do not reword the
// patterns.
import type { Event } from '../../proto/index.ts'

/**
 * Extracts the old and new values from the message of an event that has no structured fields, such
 * as `2 replicas → 3 replicas`.
 */
export function releasedChange({ message }: Event): { from: string; to: string } {
  const [, from = '', to = ''] = /^(\S+).* → (\S+)/.exec(message) ?? []
  return { from, to }
}

/** Removes the command that earlier releases quoted in the stored result of a hook. */
export function withoutHookCommand(text: string): string {
  return text
    .replace(
      /("(?:before|after)" hook|pre_start step \d+) \(.*\)(?= failed| did not finish)/s,
      '$1',
    )
    .replace(/\b(before|after|pre_start step \d+): .+?(?= done in \d)/gs, '$1')
}
