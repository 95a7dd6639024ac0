// This is the only module that parses Skein's own message strings. It reads the events that release
// 0.2 stored, old locks, and errors without structured violations. Do not reword the patterns.
import type { Event } from '../../proto/index.ts'
import type { FieldViolation } from '../../runtime/errors.ts'

/**
 * Extracts field violations from the message of an error that has no structured violations. Each
 * violation is a line such as `service web: task.container.user: …`.
 */
export function releasedFaults(message: string): readonly FieldViolation[] {
  return message.split('\n').map(line => {
    const [, object = '', field = '', problem = line] =
      /^((?:service|network|secret|config) [^:\s]+):? (?:(task\.\S+): )?(.*)$/s.exec(line) ?? []
    return { object: object.replaceAll('"', ''), field, problem }
  })
}

/**
 * Extracts the old and new values from the message of an event that has no structured fields, such
 * as `2 replicas → 3 replicas`.
 */
export function releasedChange({ message }: Event): { from: string; to: string } {
  const [, from = '', to = ''] = /^(\S+).* → (\S+)/.exec(message) ?? []
  return { from, to }
}

/** Whether a data directory's lock names a daemon that cannot take over from a DNS standby. */
export function isOlderDaemonLock(text: string): boolean {
  return /^\d+ skein daemon\n$/.test(text)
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
