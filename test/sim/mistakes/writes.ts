import { edit, type Mistake } from './mistake.ts'

export const WRITES: readonly Mistake[] = [
  {
    name: 'a restore deletes the writes that it replaces',
    scenario: 'acknowledged-writes',
    reports: /is on no disk/,
    edits: [
      edit(
        'manager/data/volumes/move/leftovers.ts',
        'leftover.kind === Kind.REPLACED && !leftover.discard',
        'false',
      ),
    ],
  },
  {
    name: 'a move copies the last writes before the tasks have stopped',
    scenario: 'acknowledged-writes',
    reports: /is on no disk|is neither live nor listed/,
    edits: [
      edit('manager/data/operation/step.ts', ': users.length > 0', ': users.some(isDesired)'),
    ],
  },
  {
    name: 'the list omits the writes that a rollback has set aside',
    scenario: 'acknowledged-writes',
    reports: /is neither live nor listed/,
    edits: [
      edit(
        'cli/commands/volume/ls.ts',
        '=> isSetAsideVolume(volume))',
        "=> isSetAsideVolume(volume) && !volume.setAside?.reason.includes('rollback'))",
      ),
    ],
  },
  {
    name: 'a rollback re-creates a service without its anonymous volumes',
    scenario: 'acknowledged-writes',
    reports: /is in an empty stand-in/,
    edits: [edit('manager/state/delete-service.ts', 'recordRemovedService(tx, service)', '')],
  },
  {
    name: "a scheduled run's writes are removed with its task",
    scenario: 'acknowledged-writes',
    reports: /is on no disk/,
    edits: [edit('services/data/job-output.ts', '!oneOff?.discardsOutput', '!spec.schedule')],
  },
  {
    name: "a task abandons the writes in a lost node's anonymous volume",
    scenario: 'acknowledged-writes',
    reports: /is neither live nor listed/,
    edits: [
      edit('manager/data/slot-data.ts', 'if (areEmpty || hasExclusiveVolume(task)', 'if (true'),
      edit('manager/state/left-volumes.ts', 'setAside(tx, { id: name,', 'void (tx, { id: name,'),
    ],
  },
]
