import { PRIORITY_MAX } from '../../model/priority.ts'
import type { ComposeExtension } from './extension.ts'

/** Decides which tasks run when capacity is short. */
export const priority: ComposeExtension = {
  read: (value, spec) => ({ ...spec, priority: value.integer(-PRIORITY_MAX, PRIORITY_MAX) }),
  write: spec => spec.priority,
}
