// Shows every node with its tasks and containers, so that full, empty and unreachable nodes stand
// out.
import { Plus } from 'lucide-preact'
import { useState } from 'preact/hooks'
import type { Node } from '../../../proto/index.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { nodes, tables, tasksByNode } from '../../live/store.ts'
import { isWanted } from '../../model/display-state.ts'
import { isFiltering, type MapFilter, STATES, matchesFilter } from '../../model/map-filter.ts'
import { count } from '../../model/text.ts'
import { Allowed } from '../../parts/allowed.tsx'
import type { Binding } from '../../parts/binding.ts'
import { LinkButton } from '../../parts/button.tsx'
import { NoServices } from '../../parts/empty.tsx'
import { useGradual } from '../../parts/gradual.ts'
import { useNodeUsage } from '../../parts/node-bars.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { Select } from '../../parts/select.tsx'
import { Status } from '../../parts/shape.tsx'
import { NodeCard, Tiles } from './map-node.tsx'
import './map.css'

/** With more tasks than this, the map starts without names, so that more nodes fit on the screen. */
const NAMED_TASKS = 300

export function MapPage() {
  const tasks = [...tables.task.value.values()].filter(isWanted)
  const [filter, setFilter] = useState<MapFilter>({ text: '', look: '' })
  const [label, setLabel] = useState('')
  const [hasNames, setNames] = useState(tasks.length <= NAMED_TASKS)
  const unscheduled = (tasksByNode.value.get('') ?? []).filter(isWanted)
  const matches = (): number =>
    tasks.filter(task => matchesFilter(task, tables.node.value.get(task.nodeId), filter)).length
  return (
    <Page
      title="Map"
      lead="What runs where, and how full each node is"
      actions={
        <Allowed right="deploy" stacks="any">
          <LinkButton href="#/new/services" icon={Plus} isPrimary>
            Create service
          </LinkButton>
        </Allowed>
      }
    >
      {tasks.length === 0 ? (
        <NoServices>
          This page shows which tasks run on each node. Nothing is running yet.
        </NoServices>
      ) : (
        <div class="tools">
          <Filters value={filter} change={setFilter} />
          <GroupBy value={label} change={setLabel} />
          <label>
            <input type="checkbox" checked={hasNames} onChange={() => setNames(!hasNames)} />
            Show names
          </label>
          <span role="status" class="soft">
            {isFiltering(filter) && count(matches(), 'match', 'matches')}
          </span>
        </div>
      )}
      {unscheduled.length > 0 && (
        <Section title="Waiting for a node">
          <Tiles tasks={unscheduled} filter={filter} hasNames />
        </Section>
      )}
      <NodeGroups label={label} filter={filter} hasNames={hasNames} />
      <ul class="map-legend soft" aria-label="Legend">
        {STATES.map(([look, text]) => (
          <li key={look}>
            <Status look={look} text={text} />
          </li>
        ))}
      </ul>
    </Page>
  )
}

function Filters({ value: filter, change }: Binding<MapFilter>) {
  return (
    <>
      <input
        type="search"
        aria-label="Filter by name or image"
        placeholder="Filter by name or image"
        value={filter.text}
        onInput={event => change({ ...filter, text: event.currentTarget.value })}
      />
      <Select
        aria-label="State"
        options={[['', 'Any state'], ...STATES]}
        value={filter.look}
        change={look => change({ ...filter, look })}
      />
    </>
  )
}

const labelsOf = (node: Node): Readonly<Record<string, string>> =>
  node.spec?.annotations?.labels ?? {}

function GroupBy(binding: Binding<string>) {
  const labels = new Set(nodes.value.flatMap(node => Object.keys(labelsOf(node))))
  if (labels.size === 0) return null
  const options = [...labels].toSorted().map(name => [name, name] as const)
  return (
    <label>
      Group by
      <Select options={[['', 'none'], ...options]} {...binding} />
    </label>
  )
}

/** The nodes, grouped by their value of a label. */
function NodeGroups({
  label,
  ...display
}: {
  readonly label: string
  readonly filter: MapFilter
  readonly hasNames: boolean
}) {
  const usage = useNodeUsage()
  const shown = nodes.value.slice(0, useGradual(nodes.value.length, 8))
  const groupOf = (node: Node): string => labelsOf(node)[label] ?? ''
  const titleOf = (value: string): string =>
    value === '' ? `Without ${label}` : `${label}: ${value}`
  return (
    <>
      {[...new Set(shown.map(groupOf))].toSorted(naturalCompare).map(value => (
        <div key={value}>
          {label === '' ? <h2 class="unseen">Nodes</h2> : <h2>{titleOf(value)}</h2>}
          <ul class="map">
            {shown
              .filter(node => groupOf(node) === value)
              .map(node => (
                <NodeCard key={node.id} node={node} usage={usage.get(node.id)} {...display} />
              ))}
          </ul>
        </div>
      ))}
    </>
  )
}
