import { edit, type Mistake } from './mistake.ts'

/** Bugs to inject into the orchestrator and the task reaper. */
export const ORCHESTRATOR: readonly Mistake[] = [
  {
    name: 'scaling down stops one task too few',
    scenario: 'scale-down',
    reports: /3 tasks are to run, not 2/,
    edits: [
      edit(
        'manager/workloads/orchestrator/replicated.ts',
        'shrink(draft, slots, slots.length - replicas)',
        'shrink(draft, slots, slots.length - replicas - 1)',
      ),
    ],
  },
  {
    name: 'scaling down stops one task too many',
    scenario: 'scale-down',
    reports: /running slots are taken away/,
    edits: [
      edit(
        'manager/workloads/orchestrator/replicated.ts',
        'shrink(draft, slots, slots.length - replicas)',
        'shrink(draft, slots, slots.length - replicas + 1)',
      ),
    ],
  },
  {
    name: 'two tasks are created for one slot',
    scenario: 'rolling-update',
    reports: /two tasks are made for slot/,
    edits: [
      edit(
        'manager/workloads/orchestrator/replicated.ts',
        "openSlot(draft, { slot, nodeId: '', desired, startAfterMs: 0 })",
        "for (const _ of [1, 2]) openSlot(draft, { slot, nodeId: '', desired, startAfterMs: 0 })",
      ),
    ],
  },
  {
    name: 'an update exceeds its parallelism by one slot',
    scenario: 'rolling-update',
    reports: /2 slots are updated at once/,
    edits: [
      edit(
        'manager/workloads/orchestrator/update/turns.ts',
        'let free = parallelismOf(draft)',
        'let free = 1 + parallelismOf(draft)',
      ),
    ],
  },
  {
    name: 'an update completes before the nodes confirm that its tasks are still running',
    scenario: 'unconfirmed-update',
    reports: /its update completed although/,
    edits: [
      edit(
        'manager/workloads/orchestrator/update/step.ts',
        'monitorMs > 0 ? progress.flatMap(p => p.monitored ?? []) : []',
        '[] as Task[]',
      ),
    ],
  },
  {
    name: 'a drain stops the old task first',
    scenario: 'drain',
    reports: /is stopped before its successor is ready/,
    edits: [edit('manager/gate/handover.ts', 'context.serves(successor)', 'true')],
  },
  {
    name: 'the gate does not wait until the successor is prepared',
    scenario: 'broken-successor',
    reports: /is stopped before its successor is ready/,
    edits: [
      edit(
        'manager/gate/handover.ts',
        'observedState(successor) >= TaskState.READY',
        'observedState(successor) >= TaskState.ASSIGNED',
      ),
    ],
  },
  {
    name: 'a successor waits for a slow writer only for a minute',
    scenario: 'slow-writer',
    reports: /overlaps with/,
    edits: [
      edit(
        'manager/workloads/orchestrator/slot/start.ts',
        'overlapConflict(gate.spec, other, task)',
        'false',
      ),
      edit('manager/workloads/orchestrator/slot/start.ts', '...awaited.map(stopDeadlineMs)', '0'),
    ],
  },
  {
    name: 'a drain uses up a restart attempt',
    scenario: 'repeated-drains',
    reports: /0 tasks are to run, not 1/,
    edits: [
      edit(
        'services/task/restart.ts',
        'state === TaskState.FAILED ||',
        'state >= TaskState.SHUTDOWN ||',
      ),
    ],
  },
  {
    name: 'a global service runs on nodes that its constraints exclude',
    scenario: 'constrained-global',
    reports: /5 tasks are to run, not 2/,
    edits: [
      edit('services/task/constraints.ts', 'if (texts.length === 0) return true', 'return true'),
    ],
  },
  {
    name: 'a running task is judged by the constraints of a newer revision',
    scenario: 'mistyped-constraint',
    reports: /slots are updated at once|is stopped before its successor is ready/,
    edits: [
      edit(
        'services/task/constraints.ts',
        'const own = task.spec?.placement?.constraints ?? []',
        'const own = current',
      ),
    ],
  },
  {
    name: 'a task leaves an excluded node before its successor has a node',
    scenario: 'constraint-excludes-data',
    reports: /is stopped before its successor is ready/,
    edits: [edit('manager/gate/handover.ts', 'context.fitsOnlyAfterStop(handover)', 'true')],
  },
  {
    name: 'a job runs the same slot repeatedly',
    scenario: 'jobs',
    reports: /tasks may run at a time|two tasks of one slot/,
    edits: [edit('manager/workloads/orchestrator/job.ts', 'if (begun.has(slot)) continue', '')],
  },
  {
    name: 'a job exceeds its concurrency limit by one task',
    scenario: 'jobs',
    reports: /3 tasks may run at a time, not 2/,
    edits: [
      edit(
        'manager/workloads/orchestrator/job.ts',
        'let available = maxConcurrent - activeSlotCount(draft)',
        'let available = maxConcurrent + 1 - activeSlotCount(draft)',
      ),
    ],
  },
  {
    name: 'a job begins another slot during a backoff',
    scenario: 'job-without-image',
    reports: /2 slots are under way, not 1/,
    edits: [edit('manager/workloads/orchestrator/job.ts', '[...atWork, ...unfinished]', 'atWork')],
  },
  {
    name: 'the tasks of a removed service are never deleted',
    scenario: 'replaced-service',
    reports: /of a removed service is still there/,
    edits: [
      edit(
        'manager/workloads/orchestrator/reaper.ts',
        'leaving.filter(task => isGone(task, nodes))',
        'leaving.filter(task => service && isGone(task, nodes))',
      ),
    ],
  },
  {
    name: 'no event is emitted when a task is requested to stop',
    scenario: 'scale-down',
    reports: /no event tells the stop/,
    edits: [
      edit(
        'manager/state/store/events/derive.ts',
        '  if (isStopped) {',
        '  if (isStopped && isMade) {',
      ),
    ],
  },
]
