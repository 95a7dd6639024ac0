import type { GaugeText } from '../../../manager/metrics/gauge-text.ts'
import type { Stack } from '../../../proto/index.ts'
import { isSetAside, takenCheckpoints } from '../../../services/data/checkpoint.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'

/** Only stacks that use checkpoints produce time series. */
export function checkpointSeries(text: GaugeText, stack: Stack): void {
  if (stack.checkpoints.length === 0 && !stack.checkpointSettings?.enabled) return
  const set = text.of({ stack: nameOf(stack) })
  const taken = takenCheckpoints(stack)
  const { takenAtMs = 0, pausedMs = 0 } = taken.at(-1) ?? {}
  set('skein_stack_checkpoints', 'Checkpoints that the stack retains', taken.length)
  set(
    'skein_stack_checkpoint_timestamp_seconds',
    "Time of the stack's newest checkpoint, or 0 if there is none",
    takenAtMs / 1_000,
  )
  set(
    'skein_stack_checkpoint_pause_seconds',
    "How long the stack's newest checkpoint paused its containers",
    pausedMs / 1_000,
  )
  set(
    'skein_stack_set_aside_checkpoints',
    'Sets of data that rollbacks have replaced, and that use disk space until a user removes them',
    stack.checkpoints.filter(isSetAside).length,
  )
}
