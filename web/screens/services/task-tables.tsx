// The cards that list a service's current and past tasks.
import type { ConsoleServiceRow, ConsoleTaskRow } from '../../../proto/console.ts'
import { isCanarySlot, isRolloutHeld } from '../../../services/release/rollout.ts'
import { nodeNameOf, tables, taskTitle } from '../../live/store.ts'
import { displayStateOf, taskStatusLabel } from '../../model/display-state.ts'
import { pausedText, policyText } from '../../model/policy.ts'
import { stackOf } from '../../model/rights.ts'
import type { ServiceView } from '../../model/service.ts'
import { type ConsoleSlot, historyOf, isCurrent, slotsOf } from '../../model/slots.ts'
import { shortImage } from '../../model/text.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { CodeName, NameLink } from '../../parts/name.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { Moment } from '../../parts/time.tsx'
import { Pause } from './service-actions.tsx'

export function CurrentTasks({
  view: { service, name, tasks },
  all,
}: {
  readonly view: ServiceView
  readonly all: readonly ConsoleTaskRow[]
}) {
  const slots = slotsOf(service, all)
  const isTrying = isRolloutHeld(service)
  const isChanging = !isTrying && tasks.some(task => !isCurrent(task, service))
  const stacks = [stackOf(service)]
  return (
    <Section
      title="Tasks"
      actions={
        <Allowed right="deploy" stacks={stacks}>
          <Pause service={service} name={name} />
        </Allowed>
      }
    >
      {isChanging && <p class="soft">{policyText(service)}</p>}
      {pausedText(service) !== '' && (
        <Allowed right="deploy" stacks={stacks}>
          <p class="notice wait">{pausedText(service)}</p>
        </Allowed>
      )}
      <Table
        label="Tasks"
        columns={[
          ...(isChanging ? [NAME, OLD, NEW] : [NAME, STATE, NODE, SINCE]),
          ...(isTrying ? [revisionColumn(service)] : []),
          ...(slots.some(hasNote) ? [NOTE] : []),
        ]}
        rows={slots}
        keyOf={slot => slot.name}
        empty="This service has no tasks."
      />
    </Section>
  )
}

export function TaskHistory({ all }: { readonly all: readonly ConsoleTaskRow[] }) {
  return (
    <Section title="Task history">
      <Table
        label="Task history"
        columns={ENDED}
        rows={historyOf(all)}
        empty="No tasks have exited recently."
      />
    </Section>
  )
}

function TaskLook({
  task,
  isPlaced,
}: {
  readonly task: ConsoleTaskRow
  readonly isPlaced?: boolean
}) {
  const look = displayStateOf(task, tables.node.value.get(task.nodeId))
  const where = isPlaced && task.nodeId !== '' ? ` on ${nodeNameOf(task.nodeId)}` : ''
  return <Status look={look} text={taskStatusLabel(task, look) + where} />
}

/** Makes a cell that describes a slot's current task, or its old one until that is replaced. */
const ofTask =
  (cell: Column<ConsoleTaskRow>['cell']): Column<ConsoleSlot>['cell'] =>
  ({ present, old }) => {
    const task = present ?? old
    return task && cell(task)
  }

const taskLink = (task: ConsoleTaskRow) => (
  <NameLink href={`#/tasks/${task.id}`} name={taskTitle(task)} />
)
const taskState = (task: ConsoleTaskRow) => <TaskLook task={task} />
const taskSince = (task: ConsoleTaskRow) => <Moment atMs={task.sinceMs} of={task.service} />

const NAME: Column<ConsoleSlot> = { head: 'Task', cell: ofTask(taskLink) }
const STATE: Column<ConsoleSlot> = { head: 'State', cell: ofTask(taskState) }
const SINCE: Column<ConsoleSlot> = { head: 'Since', cell: ofTask(taskSince), isExtra: true }
const NODE: Column<ConsoleSlot> = {
  head: 'Node',
  cell: ofTask(({ nodeId }) => nodeId && <a href={`#/nodes/${nodeId}`}>{nodeNameOf(nodeId)}</a>),
}
const OLD: Column<ConsoleSlot> = {
  head: 'Old',
  cell: ({ old }) => (old ? <TaskLook task={old} isPlaced /> : <span class="soft">stopped</span>),
}
const NEW: Column<ConsoleSlot> = {
  head: 'New',
  cell: ({ present }) =>
    present ? <TaskLook task={present} isPlaced /> : <span class="soft">not created yet</span>,
}
const revisionColumn = (service: ConsoleServiceRow): Column<ConsoleSlot> => ({
  head: 'Revision',
  cell: ofTask(({ slot }) => (isCanarySlot(service.rollout, slot) ? <b>new</b> : 'current')),
})
const hasNote = ({ present, old }: ConsoleSlot): boolean => Boolean(present?.note || old?.note)
const NOTE: Column<ConsoleSlot> = {
  head: 'Message',
  cell: ({ present, old }) => present?.note || old?.note,
  isExtra: true,
  className: 'words',
}

const ENDED: readonly Column<ConsoleTaskRow>[] = [
  { head: 'Task', cell: taskLink },
  { head: 'State', cell: taskState },
  { head: 'Node', cell: task => nodeNameOf(task.nodeId), isExtra: true },
  { head: 'When', cell: taskSince, isExtra: true },
  { head: 'Reason', cell: task => task.note, className: 'words' },
  { head: 'Image', cell: task => <CodeName name={shortImage(task.image)} />, isExtra: true },
]
