// Reports why a one-off command has not started yet.
import { OneOffStage, WaitReason } from '../../proto/index.ts'
import { waitOf } from '../../services/wait/wait.ts'
import type { OneOffFollower } from '../../services/one-off/follower.ts'
import type { Sink } from '../context.ts'
import { WaitReporter } from '../wait/reporter.ts'
import type { Clock } from '../../runtime/clock.ts'

/** A command that has not started by then reports what it is waiting for. */
const QUIET_MS = 2_000
const RECHECK_MS = 10_000

/** Prints each new reason until the command is prepared. Returns a function that stops that. */
export function reportPreparation(
  context: { readonly clock: Clock; readonly stderr: Pick<Sink, 'write'> },
  follower: Pick<OneOffFollower, 'status'>,
  subject: string,
): () => void {
  let printed = ''
  const check = (): void => {
    const { stage = OneOffStage.ONE_OFF_PREPARING, message: detail = '' } = follower.status ?? {}
    if (stage !== OneOffStage.ONE_OFF_PREPARING) return
    if (detail !== '' && detail !== printed) {
      printed = detail
      new WaitReporter(context).announce(waitOf(WaitReason.WAIT_COMMAND, { subject, detail }))
    }
    cancel = context.clock.after(RECHECK_MS, check)
  }
  let cancel = context.clock.after(QUIET_MS, check)
  return () => cancel()
}
