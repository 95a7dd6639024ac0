import { useRef, useState } from 'preact/hooks'
import { useCurrentUsage } from '../../live/current-usage.ts'
import { mayInAnyStack } from '../../live/permissions.ts'
import { nodeNameOf } from '../../live/store.ts'
import { type ContainerView, containerPath, projectPath } from '../../model/containers.ts'
import { count, shortImage } from '../../model/text.ts'
import type { UsageAmounts } from '../../model/usage.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { usageColumns } from '../../parts/amount-column.ts'
import { CodeName, NameLink } from '../../parts/name.tsx'
import { PortLinks } from '../../parts/port-links.tsx'
import { Status } from '../../parts/shape.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { ContainerAction } from './actions.tsx'
import './containers.css'

const BULK_OPERATIONS = ['start', 'stop', 'restart', 'rm'] as const

const COLUMNS: readonly Column<ContainerView>[] = [
  {
    head: 'Name',
    cell: view => <NameLink href={`#${containerPath(view)}`} name={view.name} />,
    sort: ({ name }) => name,
  },
  { head: 'State', cell: view => <ContainerState view={view} />, sort: ({ text }) => text },
  {
    head: 'Image',
    cell: ({ task }) => <CodeName name={shortImage(task.image)} />,
    sort: ({ task }) => task.image,
    isExtra: true,
  },
  {
    head: 'Node',
    cell: ({ task }) => <NodeLink id={task.nodeId} />,
    sort: ({ task }) => nodeNameOf(task.nodeId),
    isExtra: true,
  },
  { head: 'Ports', cell: view => <ContainerPorts view={view} max={3} />, isExtra: true },
]

const PROJECT: Column<ContainerView> = {
  head: 'Project',
  cell: ({ project }) => project && <a href={`#${projectPath(project)}`}>{project}</a>,
  sort: ({ project }) => project,
  isExtra: true,
}

export function ContainerState({ view: { look, text, health } }: { readonly view: ContainerView }) {
  const note = { healthy: ' (healthy)', starting: ' (health: starting)' }[health] ?? ''
  return <Status look={look} text={look === 'running' ? text + note : text} />
}

export function NodeLink({ id }: { readonly id: string }) {
  const name = nodeNameOf(id)
  return name === '' ? null : <a href={`#/nodes/${id}`}>{name}</a>
}

/** A container holds its published ports only while it is running. */
export function ContainerPorts({
  view: { ports, task },
  max = Infinity,
}: {
  readonly view: ContainerView
  readonly max?: number
}) {
  if (task.container !== 'running') return null
  return <PortLinks ports={ports} nodeIds={[task.nodeId]} max={max} />
}

function matches(view: ContainerView, filter: string): boolean {
  const { name, text, project, task } = view
  return [name, text, project, task.image, nodeNameOf(task.nodeId)].some(each =>
    each.toLowerCase().includes(filter.trim().toLowerCase()),
  )
}

/** A table of containers, with a filter and actions for the selected rows. */
export function ContainerTable({ views }: { readonly views: readonly ContainerView[] }) {
  const [filter, setFilter] = useState('')
  const [selectedIds, setSelectedIds] = useState<ReadonlySet<string>>(new Set())
  const latest = useRef(views)
  latest.current = views
  const usage = useCurrentUsage(() => ({
    tasks: latest.current
      .filter(({ task }) => task.container === 'running')
      .map(({ task }) => task.id),
  }))
  const usedBy = ({ task }: ContainerView): UsageAmounts | undefined =>
    task.container === 'running' ? usage.get(task.id) : undefined
  const shown = views.filter(view => matches(view, filter))
  const selected = shown.filter(({ id }) => selectedIds.has(id))
  const select = (list: readonly ContainerView[]): void =>
    setSelectedIds(new Set(list.map(({ id }) => id)))
  const choice: Column<ContainerView> = {
    head: 'Select',
    className: 'choice',
    cell: view => (
      <input
        type="checkbox"
        aria-label={`Select ${view.name}`}
        checked={selectedIds.has(view.id)}
        onChange={({ currentTarget: { checked } }) =>
          select(checked ? [...selected, view] : selected.filter(each => each !== view))
        }
      />
    ),
  }
  const maySelect = mayInAnyStack('deploy')
  const hasProjects = new Set(views.map(({ project }) => project)).size > 1
  return (
    <>
      <div class="tools container-tools">
        <input
          type="search"
          aria-label="Filter containers"
          placeholder="Filter by name, state, image or node"
          value={filter}
          onInput={event => setFilter(event.currentTarget.value)}
        />
        {maySelect && (
          <label>
            <input
              type="checkbox"
              checked={selected.length > 0 && selected.length === shown.length}
              onChange={event => select(event.currentTarget.checked ? shown : [])}
            />
            Select all
          </label>
        )}
        {selected.length > 0 && <BulkActions views={selected} onDone={() => select([])} />}
      </div>
      <Table
        label="Containers"
        columns={[
          ...(maySelect ? [choice] : []),
          ...COLUMNS,
          ...(hasProjects ? [PROJECT] : []),
          ...usageColumns(usedBy),
        ]}
        rows={shown}
        empty="No matching containers."
      />
    </>
  )
}

function BulkActions({
  views,
  onDone,
}: {
  readonly views: readonly ContainerView[]
  readonly onDone: () => void
}) {
  return (
    <div class="actions" role="group" aria-label={`${count(views.length, 'container')} selected`}>
      <span class="soft">{views.length} selected</span>
      <Allowed right="deploy" stacks={views.map(({ owner }) => owner)}>
        {BULK_OPERATIONS.map(operation => (
          <ContainerAction key={operation} operation={operation} views={views} onDone={onDone} />
        ))}
      </Allowed>
    </div>
  )
}
