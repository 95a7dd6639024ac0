import type { ConsoleTaskRow } from '../../../proto/console.ts'
import type { Node } from '../../../proto/index.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { connectedState, nodeAddress } from '../../../services/node/node.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { capitalize, roleName } from '../../../services/kinds/enum-names.ts'
import { useCurrentUsage } from '../../live/current-usage.ts'
import { tables, tasksByNode, taskTitle } from '../../live/store.ts'
import { loadOf } from '../../model/load.ts'
import {
  isWanted,
  displayStateOf,
  nodeDisplayState,
  taskStatusLabel,
} from '../../model/display-state.ts'
import { fullnessOf, NODE_RESOURCES } from '../../model/node-fullness.ts'
import { shortImage } from '../../model/text.ts'
import { exactTime } from '../../model/time.ts'
import { Facts, lines } from '../../parts/facts.tsx'
import { NameLink } from '../../parts/name.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'
import { UsageBar } from '../../parts/usage-bar.tsx'
import { NodesUsage } from '../../parts/usage-of.tsx'
import { DrainProgress } from './drain-progress.tsx'
import { labelsOf, NodeActions } from './node-actions.tsx'
import './node.css'

const ABOVE = [['Nodes', '#/nodes']] as const

export function NodePage({ id }: { readonly id: string }) {
  const node = tables.node.value.get(id)
  if (!node)
    return (
      <Page title="Node not found" above={ABOVE}>
        <p>This node was removed from the cluster.</p>
      </Page>
    )
  const name = nodeName(node)
  const [look, text] = nodeDisplayState(node)
  const all = (tasksByNode.value.get(id) ?? [])
    .filter(isWanted)
    .toSorted((a, b) => naturalCompare(a.name, b.name))
  const { description, status, spec } = node
  const message =
    status?.message || connectedState(description).message || description?.diskPressure || ''
  return (
    <Page
      title={name}
      above={ABOVE}
      lead={<Status look={look} text={capitalize(text)} />}
      actions={<NodeActions key={id} node={node} name={name} />}
    >
      {spec === null && <p class="notice">This node has not joined yet.</p>}
      {message !== '' && <p class="notice wait">{capitalize(message)}</p>}
      <DrainProgress node={node} />
      <div class="columns">
        <InUse key={id} node={node} />
        <Reserved node={node} tasks={all} />
      </div>
      <Workloads title="Tasks" rows={all.filter(({ serviceId }) => serviceId !== '')} />
      <Workloads title="Containers" rows={all.filter(({ serviceId }) => serviceId === '')} />
      <NodesUsage nodes={[node]} />
      <Details node={node} />
    </Page>
  )
}

/** The measured usage of the whole host, including processes that are not containers. */
function InUse({ node }: { readonly node: Node }) {
  const usage = useCurrentUsage(() => ({ nodes: [node.id] })).get(node.id)
  return (
    <Section title="In use">
      <div class="node-resources">
        {NODE_RESOURCES.map(resource => {
          const { share = 0, text = 'Not measured' } = fullnessOf(node, usage, resource) ?? {}
          return <UsageBar key={resource} label={resource} used={share} total={1} text={text} />
        })}
      </div>
    </Section>
  )
}

function Reserved({
  node,
  tasks,
}: {
  readonly node: Node
  readonly tasks: readonly ConsoleTaskRow[]
}) {
  const { cpu, memory } = loadOf(node, tasks, tables.service.value)
  return (
    <Section title="Reserved">
      <div class="node-resources">
        <UsageBar label="CPU" {...cpu} />
        <UsageBar label="Memory" {...memory} />
        <p class="soft">
          The sum of the reservations of the services below. The scheduler uses reservations, not
          measured usage, to decide whether a task fits.
        </p>
      </div>
    </Section>
  )
}

function Workloads({
  title,
  rows,
}: {
  readonly title: 'Tasks' | 'Containers'
  readonly rows: readonly ConsoleTaskRow[]
}) {
  const what = title === 'Tasks' ? 'service tasks' : 'standalone containers'
  return (
    <Section title={title}>
      <Table
        label={title}
        columns={rows.some(({ note }) => note !== '') ? [...COLUMNS, MESSAGE] : COLUMNS}
        rows={rows}
        empty={`This node has no ${what}.`}
      />
    </Section>
  )
}

const COLUMNS: readonly Column<ConsoleTaskRow>[] = [
  {
    head: 'Name',
    cell: task => (
      <NameLink
        href={task.standalone ? `#/containers/${task.standalone.id}` : `#/tasks/${task.id}`}
        name={taskTitle(task)}
      />
    ),
  },
  {
    head: 'State',
    cell: task => {
      const look = displayStateOf(task, tables.node.value.get(task.nodeId))
      return <Status look={look} text={taskStatusLabel(task, look)} />
    },
  },
  { head: 'Image', cell: task => <code>{shortImage(task.image)}</code>, isExtra: true },
  { head: 'Since', cell: task => <Ago atMs={task.sinceMs} />, isExtra: true },
]
const MESSAGE: Column<ConsoleTaskRow> = {
  head: 'Message',
  cell: task => task.note,
  isExtra: true,
  className: 'words',
}

function Details({ node }: { readonly node: Node }) {
  const { engine, skeinVersion } = node.description ?? {}
  const expiresAtMs = node.certificateExpiresAtMs
  return (
    <Section title="Details">
      <Facts
        facts={[
          ['Role', roleName(node.role)],
          ['Address', nodeAddress(node)],
          ['Labels', lines(labelsOf(node))],
          ['System', engine?.operatingSystem],
          ['Kernel', engine?.kernel],
          ['Engine', engine?.version],
          ['Skein', skeinVersion],
          ['Certificate', expiresAtMs > 0 && `valid until ${exactTime(expiresAtMs)}`],
          ['ID', <code key="id">{node.id}</code>],
        ]}
      />
    </Section>
  )
}
