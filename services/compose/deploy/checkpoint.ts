// Takes a checkpoint and waits for it, for the CLI, the console and Git links.
// @see docs/design/checkpoints.md#taking-a-checkpoint
import type { CallsOf } from '../../../proto/handlers.ts'
import {
  type Checkpoint,
  type CheckpointStackRequest,
  type CheckpointStackResponse,
  v1,
} from '../../../proto/index.ts'
import { abortable } from '../../../runtime/abort.ts'
import { type Clock, sleep } from '../../../runtime/clock.ts'
import { hasCode, StatusError } from '../../../runtime/errors.ts'

const { State } = v1.Checkpoint
const RETRY_MS = 500
/** How long the managers may be unavailable. A new leader continues the checkpoint. */
const OUTAGE_MS = 60_000

type Control = Pick<CallsOf<'Control'>, 'checkpointStack' | 'listCheckpoints' | 'removeCheckpoint'>

export interface CheckpointWait {
  readonly clock: Clock
  /** Cancels the checkpoint. */
  readonly signal: AbortSignal
  readonly onBegin?: (checkpoint: Checkpoint) => void
}

/**
 * @returns the finished checkpoint
 * @throws StatusError if it cannot be taken, or the reason of the signal
 */
export async function takeCheckpoint(
  control: Control,
  request: CheckpointStackRequest,
  wait: CheckpointWait,
): Promise<CheckpointStackResponse & { readonly checkpoint: Checkpoint }> {
  const { name } = request
  const { checkpoint: begun, uncovered } = await control.checkpointStack(request)
  const id = begun?.id ?? ''
  if (begun) wait.onBegin?.(begun)
  const checkpoint = await untilFinished(control, name, id, wait).catch(async (error: unknown) => {
    // Otherwise it would pause containers when nobody is waiting for it any more.
    await control.removeCheckpoint({ name, id }).catch(() => undefined)
    throw error
  })
  if (checkpoint?.state === State.READY) return { checkpoint, uncovered }
  throw new StatusError(
    'FailedPrecondition',
    `cannot take a checkpoint of stack ${name}: ${checkpoint?.error ?? 'it was cancelled'}`,
  )
}

async function untilFinished(
  control: Control,
  name: string,
  id: string,
  { clock, signal }: CheckpointWait,
): Promise<Checkpoint | undefined> {
  const cancelled = (): StatusError => new StatusError('Cancelled', 'the checkpoint was cancelled')
  for (let respondedMs = clock.monotonic(); ;) {
    try {
      const listing = control.listCheckpoints({ name, waitForId: id })
      const { checkpoints } = await abortable(listing, signal, cancelled)
      const found = checkpoints.find(each => each.id === id)
      if (found?.state !== State.TAKING) return found
      respondedMs = clock.monotonic()
    } catch (error) {
      signal.throwIfAborted()
      const isTransient = hasCode(error, 'Unavailable', 'DeadlineExceeded', 'Aborted')
      if (!isTransient || clock.monotonic() > respondedMs + OUTAGE_MS) throw error
      await sleep(clock, RETRY_MS)
    }
  }
}
