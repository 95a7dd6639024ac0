import { ScrollText, SquareTerminal } from 'lucide-preact'
import type { ConsoleTaskRow } from '../../../proto/console.ts'
import { PublishMode, type Task } from '../../../proto/index.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { control } from '../../live/call.ts'
import { useQuery } from '../../live/query.ts'
import { nodeNameOf, tables, taskTitle } from '../../live/store.ts'
import { isWanted, displayStateOf, taskStatusLabel } from '../../model/display-state.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { Environment } from '../../parts/environment.tsx'
import { Facts } from '../../parts/facts.tsx'
import { LastLines, stackOfTask } from '../../parts/last-lines.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Page } from '../../parts/page.tsx'
import { PortLinks } from '../../parts/port-links.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { Moment } from '../../parts/time.tsx'
import { TasksUsage } from '../../parts/usage-of.tsx'
import { Why } from '../../parts/why.tsx'

const SERVICES = ['Services', '#/services'] as const

export function TaskPage({ id }: { readonly id: string }) {
  const row = tables.task.value.get(id)
  const { data, error } = useQuery(() => control.getTask({ id }), [id, row?.version])
  if (!row)
    return (
      <Page title="Task not found" above={[SERVICES]}>
        <p>The cluster retains only the most recent tasks of each replica.</p>
      </Page>
    )
  const task = data?.task ?? undefined
  const look = displayStateOf(row, tables.node.value.get(row.nodeId))
  const isPlaced = row.nodeId !== ''
  const whyTitle = isPlaced
    ? `Why this task runs on ${nodeNameOf(row.nodeId)}`
    : 'Why this task is pending'
  const why = isWanted(row) && (
    <Section title={whyTitle}>
      <Why taskId={id} version={row.version} />
    </Section>
  )
  return (
    <Page
      title={taskTitle(row)}
      above={row.serviceId === '' ? [] : [SERVICES, [row.service, `#/services/${row.serviceId}`]]}
      lead={<Status look={look} text={capitalize(taskStatusLabel(row, look))} />}
      actions={isPlaced && task && <Actions task={task} isRunning={look === 'running'} />}
    >
      {row.note !== '' && isPlaced && (
        <p class={look === 'failed' ? 'notice bad' : 'notice'}>{row.note}</p>
      )}
      <LastLines taskId={id} version={row.version} title="Last log lines" />
      {!isPlaced && why}
      <div class="columns">
        <Details row={row} task={task} />
        <Section title="Environment">
          <TaskEnvironment task={task} error={error} />
        </Section>
      </div>
      {isWanted(row) && isPlaced && <TasksUsage tasks={[row]} />}
      {isPlaced && why}
    </Page>
  )
}

function Actions({ task, isRunning }: { readonly task: Task; readonly isRunning: boolean }) {
  const stacks = [stackOfTask(task)]
  return (
    <>
      <Allowed right="logs" stacks={stacks}>
        <LinkButton href={`#/logs/${task.id}`} icon={ScrollText} isPrimary>
          Logs
        </LinkButton>
      </Allowed>
      {isRunning && (
        <Allowed right="exec" stacks={stacks}>
          <LinkButton href={`#/shell/${task.id}`} icon={SquareTerminal}>
            Shell
          </LinkButton>
        </Allowed>
      )}
    </>
  )
}

function Details({ row, task }: { readonly row: ConsoleTaskRow; readonly task: Task | undefined }) {
  const { id, nodeId, containerId } = row
  // Only the task's status has the numbers that were assigned to host-mode ports.
  const ports = [
    ...(task?.status?.ports ?? []),
    ...(task?.endpoint?.ports ?? []).filter(({ mode }) => mode !== PublishMode.HOST),
  ]
  return (
    <Section title="Details">
      <Facts
        facts={[
          ['Node', nodeId && <a href={`#/nodes/${nodeId}`}>{nodeNameOf(nodeId)}</a>],
          ['Image', <code key="image">{row.image}</code>],
          [
            'Ports',
            isWanted(row) && ports.length > 0 && <PortLinks ports={ports} nodeIds={[nodeId]} />,
          ],
          ['Since', <Moment key="since" atMs={row.sinceMs} of={row.service} />],
          ['Created', <Moment key="created" atMs={row.createdMs} of={row.service} />],
          ['Exit code', row.exitCode],
          ['Health', row.health],
          ['Addresses', (task?.networks ?? []).map(({ address }) => address).join(', ')],
          ['Container', containerId && <code key="container">{containerId.slice(0, 12)}</code>],
          ['ID', <code key="id">{id}</code>],
        ]}
      />
    </Section>
  )
}

function TaskEnvironment({
  task,
  error,
}: {
  readonly task: Task | undefined
  readonly error: string
}) {
  if (task) return <Environment entries={task.spec?.container?.env ?? []} />
  return error === '' ? (
    <Loading what="the environment" />
  ) : (
    <p class="error">{capitalize(error)}</p>
  )
}
