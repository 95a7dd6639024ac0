import { ALLOCATOR } from './mistakes/allocator.ts'
import { ASSIGNMENTS } from './mistakes/assignments.ts'
import { CHECKPOINTS } from './mistakes/checkpoints.ts'
import { ENDPOINTS } from './mistakes/endpoints.ts'
import { FAILOVER } from './mistakes/failover.ts'
import { NODES } from './mistakes/nodes.ts'
import { ORCHESTRATOR } from './mistakes/orchestrator.ts'
import { PROMISES } from './mistakes/promises.ts'
import { ROLLOUTS } from './mistakes/rollouts.ts'
import { SCHEDULER } from './mistakes/scheduler.ts'
import { STORE } from './mistakes/store.ts'
import { WRITES } from './mistakes/writes.ts'
import type { Mistake } from './mistakes/mistake.ts'

/** All bugs that planted.slow.test.ts injects, one at a time. */
export const MISTAKES: readonly Mistake[] = [
  ...SCHEDULER,
  ...STORE,
  ...ALLOCATOR,
  ...ENDPOINTS,
  ...ORCHESTRATOR,
  ...ASSIGNMENTS,
  ...NODES,
  ...ROLLOUTS,
  ...FAILOVER,
  ...PROMISES,
  ...CHECKPOINTS,
  ...WRITES,
]
