import type { Clock } from './clock.ts'
import type { Duplex } from './duplex.ts'

/** Maximum number of messages that are buffered for a slow reader. */
const MAX_BACKLOG = 16
const POLL_MS = 1

/**
 * Sends each message of `from` to `to`, and pauses `from` while `to` is congested. The caller
 * closes the streams and then sets `relay.isOver`.
 */
export function pump<M>(
  from: Pick<Duplex<M, never>, 'onMessage' | 'pause' | 'resume'>,
  to: Pick<Duplex<never, M>, 'send' | 'backlog'>,
  relay: { readonly clock: Clock; readonly isOver: boolean },
  convert: (message: M) => M = message => message,
): void {
  const { clock } = relay
  let isPaused = false
  const pollBacklog = (): void => {
    if (relay.isOver) return
    if (to.backlog >= MAX_BACKLOG) {
      clock.after(POLL_MS, pollBacklog)
      return
    }
    isPaused = false
    from.resume?.()
  }
  from.onMessage(message => {
    to.send(convert(message))
    if (isPaused || to.backlog < MAX_BACKLOG) return
    isPaused = true
    from.pause?.()
    clock.after(POLL_MS, pollBacklog)
  })
}
