// This is the only module that parses Skein's own message strings. Peers running release 0.2
// do not send structured reasons or fields, so these functions extract them from that
// release's messages, whose wording is fixed. Do not reword the patterns. Delete them once clusters
// can no longer include that release.
import type { Event } from '../../proto/index.ts'
import type { FieldViolation, Reason } from '../../runtime/errors.ts'

/**
 * Derives a reason from the error message of a task that has no structured reason. Only the reasons
 * that the Docker API distinguishes are detected.
 */
export function releasedTaskReason(error: string): Reason | undefined {
  if (/^image with reference \S+ was found but .*\bplatform\b/.test(error)) return 'other-platform'
  return /already in use|already allocated/.test(error) ? 'in-use' : undefined
}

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
