import { Bell } from 'lucide-preact'
import type { AlertChannel } from '../../../proto/index.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { usePoll } from '../../live/poll.ts'
import { commandLine } from '../../model/command-line.ts'
import { Action, RemoveAction } from '../../parts/action.tsx'
import { Alert } from '../../parts/alert.tsx'
import { Empty } from '../../parts/empty.tsx'
import { Section } from '../../parts/section.tsx'
import { actionsColumn, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'
import { AddChannel } from './add-channel.tsx'

export const POLL_MS = 2_000

export function Channels() {
  const { data, error } = usePoll(
    () => control.listAlertChannels({}),
    () => POLL_MS,
  )
  return (
    <Section title="Channels" actions={<AddChannel />}>
      <Alert text={error} />
      {data && (
        <Table<AlertChannel>
          label="Channels"
          columns={[
            { head: 'Name', cell: nameOf, sort: nameOf },
            { head: 'Type', cell: ({ spec }) => spec?.type },
            { head: 'Destination', cell: ({ destination }) => destination, isExtra: true },
            { head: 'Receives', cell: selectionText, isExtra: true },
            {
              head: 'Last delivery',
              cell: each => <Delivery channel={each} queued={data.queued[each.id] ?? 0} />,
            },
            actionsColumn(channel => <ChannelActions channel={channel} />),
          ]}
          rows={data.channels}
          empty={
            <Empty
              icon={Bell}
              right="cluster"
              command="skein alert channel create ops --type ntfy --url-stdin"
            >
              Problems are not sent anywhere. A channel sends them to email, a phone, a chat or a
              webhook.
            </Empty>
          }
        />
      )}
    </Section>
  )
}

function selectionText({ spec }: AlertChannel): string {
  if (!spec || spec.type === 'heartbeat') return 'a request every minute'
  const problems = spec.severity === 'critical' ? 'critical problems' : 'all problems'
  const stacks = spec.stacks.length > 0 ? ` of ${spec.stacks.join(', ')}` : ''
  return `${problems}${spec.deploys ? ' and deploys' : ''}${stacks}`
}

function Delivery({
  channel,
  queued,
}: {
  readonly channel: AlertChannel
  readonly queued: number
}) {
  const { failingSinceMs, deliveredAtMs, error } = channel
  if (failingSinceMs === 0) {
    if (deliveredAtMs === 0) return <>none yet</>
    // Routine heartbeats are not recorded.
    return channel.spec?.type === 'heartbeat' ? <>every minute</> : <Ago atMs={deliveredAtMs} />
  }
  return (
    <>
      <span class="badge bad">failing</span> {error}
      {queued > 0 && <div class="soft">{pluralize(queued, 'message')} queued</div>}
    </>
  )
}

function ChannelActions({ channel }: { readonly channel: AlertChannel }) {
  const [{ id }, name] = [channel, nameOf(channel)]
  const test = async (): Promise<string> => {
    const { delivered, response } = await control.testAlertChannel({ id })
    if (!delivered) throw new Error(`the message was not delivered: ${response}`)
    return `${name}: ${response}`
  }
  return (
    <div class="actions">
      <Action
        label="Test…"
        verb="Send"
        title={`Test ${name}`}
        command={commandLine('skein alert channel test', {}, name)}
        run={test}
      >
        <p>Sends a test message to {channel.destination}.</p>
      </Action>
      <RemoveAction
        name={name}
        command={commandLine('skein alert channel rm', {}, name)}
        remove={() => control.removeAlertChannel({ id })}
      >
        <p>Messages that have not been delivered are discarded.</p>
      </RemoveAction>
    </div>
  )
}
