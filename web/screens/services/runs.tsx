// A job's run history, with a button to start a run.
import { Play } from 'lucide-preact'
import type { ConsoleTaskRow } from '../../../proto/console.ts'
import type { JobRun } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { control } from '../../live/call.ts'
import { nodeNameOf, tasksByService } from '../../live/store.ts'
import { stackOf } from '../../model/rights.ts'
import { resultOf, runsOf, scheduleText } from '../../model/runs.ts'
import type { ServiceView } from '../../model/service.ts'
import { exactTime } from '../../model/time.ts'
import { Action } from '../../parts/action.tsx'
import { Allowed } from '../../parts/allowed.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { Ago, Moment } from '../../parts/time.tsx'

export function Runs({ service, name }: Pick<ServiceView, 'service' | 'name'>) {
  const { id, spec } = service
  if (!spec?.replicatedJob && !spec?.globalJob) return null
  const when = scheduleText(service)
  const runNow = (
    <Allowed right="deploy" stacks={[stackOf(service)]}>
      <Action
        label="Run now…"
        icon={Play}
        title={`Run ${name} now`}
        command={`skein job run ${shellQuote(name)}`}
        run={async () => {
          await control.runJob({ id })
          return `${name}: run started`
        }}
      >
        <p>This does not affect the job’s schedule.</p>
      </Action>
    </Allowed>
  )
  return (
    <Section title="Runs" actions={runNow}>
      {when !== '' && (
        <p class="soft">
          Scheduled {when}
          {service.nextRunAtMs > 0 && `, next run on ${exactTime(service.nextRunAtMs)}`}.
        </p>
      )}
      <Table
        label="Runs"
        columns={columnsOf(tasksByService.value.get(id) ?? [], service.queueWaitsFor)}
        rows={runsOf(service)}
        keyOf={run => `${run.iteration} ${run.dueAtMs}`}
        empty="This job has not run yet."
      />
    </Section>
  )
}

const columnsOf = (
  tasks: readonly ConsoleTaskRow[],
  queueWaitsFor: string | undefined,
): readonly Column<JobRun>[] => [
  {
    head: 'Due',
    cell: ({ dueAtMs }) => (dueAtMs === 0 ? 'manual' : <Ago atMs={dueAtMs} />),
  },
  {
    head: 'Started',
    cell: ({ startedAtMs }) => startedAtMs > 0 && <Moment atMs={startedAtMs} />,
    isExtra: true,
  },
  {
    head: 'Result',
    cell: run => {
      const { look, text } = resultOf(run, tasks, queueWaitsFor)
      return <Status look={look} text={text} />
    },
    className: 'words',
  },
  {
    head: 'Node',
    cell: ({ nodeId }) => nodeId !== '' && nodeNameOf(nodeId),
    isExtra: true,
  },
  {
    head: 'Last lines',
    cell: ({ lastLines }) => lastLines.length > 0 && <pre>{lastLines.join('\n')}</pre>,
    className: 'words block',
  },
]
