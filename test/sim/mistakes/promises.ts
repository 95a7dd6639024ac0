import { edit, type Mistake } from './mistake.ts'

/** Bugs that lose data or stop healthy work. */
export const PROMISES: readonly Mistake[] = [
  {
    name: 'a task is scheduled on a node that does not have its host path',
    scenario: 'drained-path',
    reports: /finds path .* empty/,
    edits: [
      edit(
        'manager/data/paths/placement.ts',
        'const homes = pathsOfTask(task).map(',
        'const homes = pathsOfTask(task).slice(0, 0).map(',
      ),
    ],
  },
  {
    name: 'a volume move is committed without its final copy pass',
    scenario: 'drain-with-data',
    reports: /finds volume .* empty/,
    edits: [
      edit(
        'manager/data/operation/peer-source.ts',
        'await copyData(deps, member, { before, last: true }, context)',
        '',
      ),
    ],
  },
  {
    name: 'a volume move does not wait for the group',
    scenario: 'group-maintenance',
    reports: /is stopped while .* of its group is down/,
    edits: [
      edit('manager/data/operation/step.ts', 'report || wait ||', 'report ||'),
      edit('manager/gate/stop.ts', 'if (wait) return wait', ''),
    ],
  },
  {
    name: 'a drain leaves the preferred data of a group behind',
    scenario: 'group-maintenance',
    reports: /finds volume .* empty/,
    edits: [edit('manager/data/slot-data.ts', 'isDiscarded(node, slot)', 'true')],
  },
  {
    name: 'a change to a node evicts tasks that still fit on it',
    scenario: 'restarted-daemon',
    reports: /is stopped, although no user asked for it/,
    edits: [
      edit(
        'manager/workloads/orchestrator/unfit.ts',
        'if (!fitsService || !fits(need, left))',
        'if (fitsService && task.status?.runningAtMs)',
      ),
    ],
  },
]
