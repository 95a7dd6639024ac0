// The alerts with their delivery state, the silences and the channels.
import { BellOff } from 'lucide-preact'
import type { Alert as ClusterAlert, AlertSilence } from '../../../proto/index.ts'
import { namesText } from '../../../services/format/counted.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { usePoll } from '../../live/poll.ts'
import { commandLine } from '../../model/command-line.ts'
import { Action } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import { Alert } from '../../parts/alert.tsx'
import { Deadline } from '../../parts/deadline.tsx'
import { SelectInput, TextInput } from '../../parts/inputs.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Page } from '../../parts/page.tsx'
import { HOUR_MS } from '../../parts/period.tsx'
import { Section } from '../../parts/section.tsx'
import { actionsColumn, type Column, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'
import { Channels, POLL_MS } from './channels.tsx'

const SILENCE_HOURS = [
  ['1', '1 hour'],
  ['2', '2 hours'],
  ['8', '8 hours'],
  ['24', '1 day'],
  ['168', '1 week'],
] as const

const ALERT_COLUMNS: readonly Column<ClusterAlert>[] = [
  { head: 'Problem', cell: alert => <Description alert={alert} /> },
  {
    head: 'Severity',
    cell: ({ item }) => (
      <span class={`badge ${item?.severity === 'critical' ? 'bad' : 'wait'}`}>
        {item?.severity}
      </span>
    ),
  },
  { head: 'Since', cell: ({ item }) => <Ago atMs={item?.sinceMs ?? 0} />, isExtra: true },
  { head: 'Delivery', cell: deliveryText },
]

export function AlertsPage() {
  const { data, error } = usePoll(
    () => control.listAlerts({}),
    () => POLL_MS,
  )
  const mayManage = may('cluster')
  const silence = actionsColumn<ClusterAlert>(({ item }) => (
    <Silence name={item?.kind === 'cluster' ? 'cluster' : (item?.name ?? '')} />
  ))
  return (
    <Page
      title="Alerts"
      lead="The cluster’s problems, and who has been told about them"
      actions={mayManage && <Silence name="" />}
    >
      <Section title="Current alerts">
        <Alert text={error} />
        {data ? (
          <Table
            label="Current alerts"
            columns={mayManage ? [...ALERT_COLUMNS, silence] : ALERT_COLUMNS}
            rows={data.alerts}
            keyOf={({ key }) => key}
            empty="Nothing needs attention."
          />
        ) : (
          error === '' && <Loading what="alerts" />
        )}
      </Section>
      {data && data.silences.length > 0 && <Silences silences={data.silences} />}
      {mayManage && <Channels />}
    </Page>
  )
}

function Description({ alert: { item } }: { readonly alert: ClusterAlert }) {
  if (!item) return null
  return (
    <>
      <strong>{item.name}</strong> {item.message}
      {item.affected.length > 0 && <div class="soft">Affected: {namesText(item.affected)}</div>}
      <div class="soft">Next: {item.remedy}</div>
    </>
  )
}

function deliveryText({ state, deliveries }: ClusterAlert): string {
  // A state such as "silenced" overrides those of the channels.
  if (!deliveries.some(each => each.state === state)) return state
  return deliveries.map(each => `${each.channel}: ${each.state}`).join(', ')
}

function Silences({ silences }: { readonly silences: readonly AlertSilence[] }) {
  const end = ({ name }: AlertSilence) => (
    <Action
      label="End…"
      title={`End the silence of ${name}`}
      command={commandLine('skein alert silence', { '--cancel': true }, name)}
      run={() => control.removeAlertSilence({ name }).then(() => `${name}: no longer silenced`)}
    />
  )
  return (
    <Section title="Silences">
      <Table<AlertSilence>
        label="Silences"
        columns={[
          { head: 'Name', cell: ({ name }) => name },
          { head: 'Ends', cell: ({ untilMs }) => <Deadline atMs={untilMs} /> },
          ...(may('cluster') ? [actionsColumn(end)] : []),
        ]}
        rows={silences}
        keyOf={({ name }) => name}
      />
    </Section>
  )
}

function Silence({ name: initial }: { readonly name: string }) {
  const [text, setText] = useDialogState(initial)
  const [hours, setHours] = useDialogState('2')
  const name = text.trim()
  const silence = async (): Promise<string> => {
    const durationMs = Number(hours) * HOUR_MS
    const { matches } = await control.createAlertSilence({ name, durationMs })
    return matches ? `${name}: silenced` : `${name}: silenced, but nothing has this name now`
  }
  return (
    <Action
      label="Silence…"
      title="Silence alerts"
      icon={BellOff}
      command={commandLine('skein alert silence', { '--for': `${hours}h` }, name || 'NAME')}
      run={silence}
    >
      <TextInput
        label="Name"
        hint="A node, a stack or another object. * matches any characters."
        required
        value={text}
        change={setText}
      />
      <SelectInput label="Duration" options={SILENCE_HOURS} value={hours} change={setHours} />
    </Action>
  )
}
