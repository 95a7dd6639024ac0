import { Activity, Network as NetworkIcon } from 'lucide-preact'
import { useState } from 'preact/hooks'
import type { Network } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { naturalCompare } from '../../services/format/natural.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { control, get } from '../live/call.ts'
import { useCall } from '../live/query.ts'
import { named, services, tables, taskTitle } from '../live/store.ts'
import { isWanted } from '../model/display-state.ts'
import { count } from '../model/text.ts'
import { Allowed } from '../parts/allowed.tsx'
import { Button } from '../parts/button.tsx'
import { Command } from '../parts/command.tsx'
import { Empty } from '../parts/empty.tsx'
import { Page } from '../parts/page.tsx'
import { Section } from '../parts/section.tsx'
import { Select } from '../parts/select.tsx'
import { Status } from '../parts/shape.tsx'
import { actionsColumn, type Column, Table } from '../parts/table.tsx'
import { UsedBy } from '../parts/used-by.tsx'
import { CreateNetwork, RemoveNetwork } from './network-actions.tsx'

function membersOf({ id }: Network): readonly string[] {
  return services.value
    .filter(({ service }) => service.spec?.task?.networks.some(({ target }) => target === id))
    .map(({ name }) => name)
}

function optionsOf({ spec, encrypted }: Network): readonly string[] {
  const options = {
    ingress: spec?.ingress,
    encrypted,
    internal: spec?.internal,
    attachable: spec?.attachable,
  }
  return Object.entries(options).flatMap(([name, isSet]) => (isSet ? [name] : []))
}

const COLUMNS: readonly Column<Network>[] = [
  {
    head: 'Name',
    cell: network => (
      <>
        {nameOf(network)}
        {network.blockedBy !== '' && <p class="error">{network.blockedBy}</p>}
      </>
    ),
    sort: nameOf,
  },
  {
    head: 'Subnet',
    cell: ({ subnet, ipv6Subnet }) => [subnet, ipv6Subnet].filter(Boolean).join(', '),
  },
  { head: 'Options', cell: network => optionsOf(network).join(', '), isExtra: true },
  { head: 'Services', cell: network => <Members network={network} />, className: 'words' },
  actionsColumn(
    network =>
      !network.spec?.ingress &&
      membersOf(network).length === 0 && <RemoveNetwork network={network} />,
  ),
]

function Members({ network }: { readonly network: Network }) {
  if (network.spec?.ingress) return <span class="soft">All that publish ports</span>
  const members = membersOf(network)
  return members.length > 0 ? <UsedBy services={members} /> : <span class="soft">None</span>
}

export function Networks() {
  return (
    <Page
      title="Networks"
      lead="How services and containers reach each other"
      actions={
        <Allowed right="deploy" stacks="any">
          <CreateNetwork isPrimary />
        </Allowed>
      }
    >
      <Table
        label="Networks"
        columns={COLUMNS}
        rows={named('network')}
        empty={
          <Empty icon={NetworkIcon} actions={<CreateNetwork />} command="skein network create NAME">
            Tasks on the same network can reach each other by name from any node. Networks are also
            created when you deploy a stack that uses them.
          </Empty>
        }
      />
      <Allowed right="nodes">
        <Check />
      </Allowed>
      <Allowed right="view">
        <Name />
      </Allowed>
    </Page>
  )
}

/** Runs a connectivity check between all nodes. */
function Check() {
  const { data, error, isBusy, run } = useCall(() => get('/api/networks/check'))
  const checked = error === '' ? data : undefined
  return (
    <Section
      title="Connectivity check"
      actions={
        <Button icon={Activity} disabled={isBusy} onClick={run}>
          {isBusy ? 'Checking…' : 'Check networks'}
        </Button>
      }
    >
      <p class="soft">
        Each node checks its kernel configuration and sends test packets to all other nodes.
      </p>
      <div role="status" class="answer">
        {error !== '' && <p class="error">{error}</p>}
        {checked?.findings.length === 0 && (
          <Status
            look="running"
            text={`${count(checked.nodes, 'node')} checked: no problems found`}
          />
        )}
        <ul class="findings">
          {checked?.findings.map(({ what, next }) => (
            <li key={what}>
              <Status look="failed" text={what} />
              <p class="soft">{next}</p>
            </li>
          ))}
        </ul>
      </div>
      <Command line="skein network doctor" />
    </Section>
  )
}

/** Queries a node's DNS server on behalf of a task. */
function Name() {
  const tasks = [...tables.task.value.values()]
    .filter(task => isWanted(task) && task.serviceId !== '' && task.nodeId !== '')
    .toSorted((a, b) => naturalCompare(a.name, b.name))
  const [task, setTask] = useState('')
  const [name, setName] = useState('')
  const chosen = task || (tasks[0]?.id ?? '')
  const { data, error, isBusy, run } = useCall(() => control.explainName({ name, task: chosen }))
  if (tasks.length === 0) return null
  const nameFor = (id: string): string => {
    const task = tasks.find(each => each.id === id)
    return task ? taskTitle(task) : id
  }
  const resolution = !isBusy && error === '' && data?.answer
  return (
    <Section title="DNS lookup">
      <form
        class="tools"
        onSubmit={event => {
          event.preventDefault()
          run()
        }}
      >
        <input
          aria-label="Name"
          placeholder="Name, such as db"
          required
          value={name}
          onInput={event => setName(event.currentTarget.value)}
        />
        <label>
          from task
          <Select
            options={tasks.map(each => [each.id, taskTitle(each)])}
            value={chosen}
            change={setTask}
          />
        </label>
        <button type="submit">Resolve</button>
      </form>
      <div role="status" class="answer">
        {error !== '' && <p class="error">{error}</p>}
        {resolution && (
          <>
            <p>
              {resolution.records.length > 0
                ? resolution.records.join(', ')
                : `No address (${resolution.status})`}
            </p>
            {resolution.note !== '' && <p class="soft">{resolution.note}</p>}
            <ul class="lines">
              {resolution.sources.map(({ kind, name, address, network, state }) => (
                <li key={network + address} class="soft">
                  {address} is the {kind} {name} on {network}
                  {state !== '' && `, ${state}`}
                </li>
              ))}
            </ul>
          </>
        )}
      </div>
      <Command
        line={`skein network resolve --from ${shellQuote(nameFor(chosen))} ${shellQuote(name || 'NAME')}`}
      />
    </Section>
  )
}
