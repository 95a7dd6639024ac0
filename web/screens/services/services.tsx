import { Plus } from 'lucide-preact'
import { useState } from 'preact/hooks'
import { TaskState } from '../../../proto/index.ts'
import { useCurrentUsage } from '../../live/current-usage.ts'
import { mayInAnyStack } from '../../live/permissions.ts'
import { services } from '../../live/store.ts'
import type { ServiceView } from '../../model/service.ts'
import { count } from '../../model/text.ts'
import { type UsageAmounts, sumOf } from '../../model/usage.ts'
import { usageColumns } from '../../parts/amount-column.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { NoServices } from '../../parts/empty.tsx'
import { NameLink } from '../../parts/name.tsx'
import { Page } from '../../parts/page.tsx'
import { stackOf } from '../../model/rights.ts'
import { Remove, Restart, Scale } from './service-actions.tsx'
import { Status } from '../../parts/shape.tsx'
import { TaskCount } from '../../parts/strip.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { Ago } from '../../parts/time.tsx'
import { imageOf, ServiceLinks } from './summary.tsx'

const FIRST: readonly Column<ServiceView>[] = [
  {
    head: 'Name',
    cell: view => (
      <>
        <NameLink href={`#/services/${view.id}`} name={view.name} />
        <code class="service-image" title={imageOf(view)}>
          <bdi>{imageOf(view)}</bdi>
        </code>
      </>
    ),
    sort: view => view.name,
  },
  {
    head: 'Tasks',
    cell: view => <TaskCount view={view} />,
    sort: view => view.running / (view.wanted || 1),
    className: 'service-tasks',
  },
  {
    head: 'State',
    cell: ({ look, text }) => <Status look={look} text={text} />,
    sort: view => view.look,
    className: 'words service-state',
  },
]
const LAST: readonly Column<ServiceView>[] = [
  {
    head: 'Routes and ports',
    cell: view => <ServiceLinks view={view} max={1} />,
    isExtra: true,
    className: 'service-links',
  },
  {
    head: 'Changed',
    cell: ({ service }) => <Ago atMs={service.meta?.updatedAtMs ?? 0} />,
    sort: ({ service }) => -(service.meta?.updatedAtMs ?? 0),
    className: 'service-changed',
  },
]

const running = () => ({
  tasks: services.value.flatMap(({ tasks }) =>
    tasks.filter(({ state }) => state === TaskState.RUNNING).map(({ id }) => id),
  ),
})

function totalsText(views: readonly ServiceView[]): string {
  const troubled = views.filter(({ look }) => ['failed', 'waiting', 'lost'].includes(look)).length
  return `${count(views.length, 'service')}${troubled === 0 ? '' : ` · ${troubled} with problems`}`
}

export function Services() {
  const [text, setText] = useState('')
  const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set())
  const usage = useCurrentUsage(running)
  const usedBy = ({ tasks }: ServiceView): UsageAmounts =>
    sumOf(tasks.map(({ id }) => usage.get(id)))
  const columns = [...FIRST, ...usageColumns(usedBy), ...LAST]
  const shown = services.value.filter(view =>
    [
      view.name,
      view.text,
      imageOf(view),
      ...(view.service.spec?.routes ?? []).map(({ host }) => host),
    ].some(each => each.toLowerCase().includes(text.trim().toLowerCase())),
  )
  const views = shown.filter(({ id }) => chosen.has(id))
  const toggle = (id: string): void => {
    const next = new Set(chosen)
    if (!next.delete(id)) next.add(id)
    setChosen(next)
  }
  const choice: Column<ServiceView> = {
    head: 'Select',
    className: 'choice',
    cell: ({ id, name }) => (
      <input
        type="checkbox"
        aria-label={`Select ${name}`}
        checked={chosen.has(id)}
        onChange={() => toggle(id)}
      />
    ),
  }
  return (
    <Page
      title="Services"
      lead={
        services.value.length > 0
          ? totalsText(services.value)
          : 'Workloads that the cluster keeps running'
      }
      actions={
        <Allowed right="deploy" stacks="any">
          <LinkButton href="#/new/services" icon={Plus} isPrimary>
            Create service
          </LinkButton>
        </Allowed>
      }
    >
      {services.value.length > 0 && (
        <div class="tools">
          <input
            type="search"
            aria-label="Filter services"
            placeholder="Filter by name, state, image or route"
            value={text}
            onInput={event => setText(event.currentTarget.value)}
          />
          {views.length > 0 && (
            <div
              class="actions"
              role="group"
              aria-label={`${count(views.length, 'service')} selected`}
            >
              <span class="soft">{views.length} selected</span>
              <Allowed right="deploy" stacks={views.map(({ service }) => stackOf(service))}>
                <Scale views={views} />
                <Restart views={views} />
                <Remove views={views} then={() => setChosen(new Set())} />
              </Allowed>
            </div>
          )}
        </div>
      )}
      <Table
        label="Services"
        columns={mayInAnyStack('deploy') ? [choice, ...columns] : columns}
        rows={shown}
        empty={
          services.value.length > 0 ? (
            'No matching services.'
          ) : (
            <NoServices>
              A service keeps its tasks running, and replaces any task that fails or loses its node.
              There are no services yet.
            </NoServices>
          )
        }
      />
    </Page>
  )
}
