import { edit, type Mistake } from './mistake.ts'

const RESTORE = 'manager/data/checkpoints/restore.ts'
const ROLLBACK = 'manager/workloads/stack/undo/operation.ts'

export const CHECKPOINTS: readonly Mistake[] = [
  {
    name: 'the nodes of a checkpoint do not wait for each other',
    scenario: 'checkpoints',
    reports: /does not show one instant/,
    edits: [edit('manager/data/volumes/node-orders.ts', 'together: true', 'together: false')],
  },
  {
    name: 'a restarted daemon does not resume the containers that a checkpoint paused',
    scenario: 'checkpoints-outages',
    reports: /stays paused/,
    edits: [edit('agent/volumes/suspension.ts', "[resumeByMode('paused'), ", '[')],
  },
  {
    name: 'a checkpoint is restored while tasks are running',
    scenario: 'checkpoints',
    reports: /the data under task|the set-aside data has/,
    edits: [edit(ROLLBACK, 'const task = runningTask(tx, restoring)', 'const task = undefined')],
  },
  {
    name: 'a checkpoint counts as restored when the first node has finished',
    scenario: 'checkpoints-outages',
    reports: /the (set-aside|restored) data has/,
    edits: [
      edit(
        'manager/data/operation/step.ts',
        'if (pending.length === 0)',
        'if (pending.length < states.length)',
      ),
    ],
  },
  {
    name: 'a cancelled rollback does not put back what it has exchanged for a checkpoint',
    scenario: 'checkpoints',
    reports: /the data under task|checkpoint \w+ has records/,
    edits: [edit(ROLLBACK, 'send(Step.REVERT)', 'send(Step.EXCHANGE)')],
  },
  {
    name: 'a checkpoint is restored without its code',
    scenario: 'checkpoints',
    reports: /runs RELEASE=2-bad on the restored data/,
    edits: [edit('manager/workloads/stack/undo/finish.ts', 'deploy(tx, restoring)', '0')],
  },
  {
    name: 'the volumes of a checkpoint stay held after a cancelled rollback',
    scenario: 'checkpoints',
    reports: /is still held/,
    edits: [edit(RESTORE, 'releaseVolumes(tx, restore.targets)', '')],
  },
  {
    name: 'the copies of an expired checkpoint are not deleted',
    scenario: 'checkpoints',
    reports: /belongs to no checkpoint/,
    edits: [
      edit('manager/data/checkpoints/sweeper.ts', '[...unused].map(copy => ({ copy }))', '[]'),
      edit('manager/data/checkpoints/sweeper.ts', 'if (unused.size === 0) ', ''),
    ],
  },
]
