// CPU, memory and network usage of tasks, a service or nodes over the last hour.
import type { ConsoleTaskRow } from '../../../proto/console.ts'
import { type Node, TaskState } from '../../../proto/index.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { nodeName, specName } from '../../../services/kinds/object-names.ts'
import { nodeNameOf, tables, tasksByService, taskTitle } from '../../live/store.ts'
import { type MeasuredSeries, type UsageQuery, useUsage } from '../../live/usage.ts'
import { nodeDisplayState } from '../../model/display-state.ts'
import { type UsageAmounts, sumOf } from '../../model/usage.ts'
import { Loading } from '../loading.tsx'
import { Section } from '../section.tsx'
import { UsageFigures } from './figures.tsx'
import './usage.css'

/** Charts of more than this number of tasks use averages instead of raw samples. */
const EXACT = 12
/** Maximum number of tasks to request usage for. */
const MAX_TASKS = 200

/** Usage charts for specific tasks. */
export function TasksUsage({ tasks }: { readonly tasks: readonly ConsoleTaskRow[] }) {
  const shown = tasks.slice(0, MAX_TASKS)
  if (shown.length === 0) return null
  const names = new Map(shown.map(task => [task.id, taskTitle(task)]))
  return (
    <UsageCard
      title={shown.length < tasks.length ? `Usage of the first ${MAX_TASKS} tasks` : 'Usage'}
      query={{ tasks: [...names.keys()], isAveraged: shown.length > EXACT }}
      nameOf={({ taskId }) => names.get(taskId) ?? taskId}
      limit={limitOf(shown)}
    />
  )
}

/** Usage charts for a service by slot, including the tasks that have been replaced. */
export function ServiceUsage({ id }: { readonly id: string }) {
  const name = specName(tables.service.value.get(id)?.spec ?? null)
  const tasks = tasksByService.value.get(id) ?? []
  const slots = new Set(tasks.map(task => task.name))
  return (
    <UsageCard
      query={{ service: id, isAveraged: slots.size > EXACT }}
      nameOf={({ slot, nodeId }) => `${name}.${slot || nodeNameOf(nodeId)}`}
      limit={limitOf(tasks)}
    />
  )
}

/** Usage charts for whole nodes, including processes that are not tasks. */
export function NodesUsage({ nodes }: { readonly nodes: readonly Node[] }) {
  const shown = nodes.filter(node => nodeDisplayState(node)[0] !== 'lost')
  if (shown.length === 0) return null
  const names = new Map(shown.map(node => [node.id, nodeName(node)]))
  const capacities = shown.map(({ description }) => ({
    cpus: (description?.resources?.nanoCpus ?? 0) / 1e9,
    memoryBytes: description?.resources?.memoryBytes ?? 0,
  }))
  return (
    <UsageCard
      query={{ nodes: [...names.keys()], isAveraged: nodes.length > 1 }}
      nameOf={({ nodeId }) => names.get(nodeId) ?? nodeId}
      limit={sumOf(capacities)}
      limitName="capacity"
    />
  )
}

/** Sums the limits of the running tasks. A sum is 0 if any of them is unlimited. */
function limitOf(tasks: readonly ConsoleTaskRow[]): UsageAmounts {
  const limits = tasks
    .filter(({ state }) => state === TaskState.RUNNING)
    .map(({ serviceId }) => tables.service.value.get(serviceId)?.spec?.task?.resources?.limits)
  const sum = (key: 'nanoCpus' | 'memoryBytes'): number =>
    limits.reduce((sum, each) => sum + (each?.[key] || NaN), 0) || 0
  return { cpus: sum('nanoCpus') / 1e9, memoryBytes: sum('memoryBytes') }
}

interface UsageCardProps {
  readonly title?: string
  readonly query: UsageQuery
  /** Series with the same name are drawn as one. */
  readonly nameOf: (series: MeasuredSeries) => string
  readonly limit: UsageAmounts
  readonly limitName?: string
}

function UsageCard({ title = 'Usage', query, nameOf, limit, limitName = 'limit' }: UsageCardProps) {
  const used = useUsage(query)
  if (typeof used !== 'object')
    return (
      <Section title={title}>
        {used ? <p class="soft">Usage is unavailable: {used}</p> : <Loading what="usage" />}
      </Section>
    )
  const subjects = [...Map.groupBy(used.series, nameOf)]
    .map(([name, parts]) => ({ name, series: parts.map(({ samples }) => samples) }))
    .toSorted((a, b) => naturalCompare(a.name, b.name))
  const missing = [...Map.groupBy([...used.errors], ([, error]) => error)].map(
    ([error, nodes]) => `${nodes.map(([id]) => nodeNameOf(id) || id).join(', ')}: ${error}`,
  )
  return (
    <Section title={title}>
      {subjects.length === 0 ? (
        <p class="soft">No usage data yet.</p>
      ) : (
        <UsageFigures subjects={subjects} used={used} limit={limit} limitName={limitName} />
      )}
      {missing.length > 0 && <p class="soft usage-note">No data from {missing.join('; ')}</p>}
    </Section>
  )
}
