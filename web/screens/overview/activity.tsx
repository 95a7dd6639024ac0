// The lower part of the overview: totals, services, resource usage and recent events. It loads
// after the problems, so that they appear first on a slow connection.
import { useEffect, useMemo, useState } from 'preact/hooks'
import { useDays } from '../../live/day.ts'
import { useEvents } from '../../live/events.ts'
import { nodes, services } from '../../live/store.ts'
import { attentionFirst } from '../../model/attention.ts'
import { groupsOf } from '../../model/event-groups.ts'
import type { ServiceView } from '../../model/service.ts'
import { count } from '../../model/text.ts'
import { Day, DayKey } from '../../parts/day.tsx'
import { NoServices } from '../../parts/empty.tsx'
import { EventList } from '../../parts/events.tsx'
import { Loading } from '../../parts/loading.tsx'
import { NameLink } from '../../parts/name.tsx'
import { HOUR_MS } from '../../parts/period.tsx'
import { Section } from '../../parts/section.tsx'
import { Strip } from '../../parts/strip.tsx'
import { NodesUsage } from '../../parts/usage-of.tsx'
import { Summary } from './summary.tsx'
import './activity.css'

const SHOWN_SERVICES = 15
const SHOWN_EVENTS = 8
/**
 * The initial time range of the events. It is long enough to fill the list in a busy cluster, which
 * has thousands of events per hour.
 */
const FIRST_MS = 600_000

export function Activity() {
  useDays()
  const views = services.value
  return (
    <>
      <Summary />
      <Section title="Services" actions={views.length > 0 && <DayKey title="Last 24 hours:" />}>
        <ServiceList views={views} />
      </Section>
      <NodesUsage nodes={nodes.value} />
      <Section title="Recent events" actions={<a href="#/events">All events</a>}>
        <RecentEvents />
      </Section>
    </>
  )
}

function ServiceList({ views }: { readonly views: readonly ServiceView[] }) {
  if (views.length === 0) return <NoServices>No services are deployed yet.</NoServices>
  return (
    <>
      <ul class="services">
        {attentionFirst(views, ({ look }) => look)
          .slice(0, SHOWN_SERVICES)
          .map(view => (
            <li key={view.id}>
              <NameLink href={`#/services/${view.id}`} name={view.name} />
              <span class="ratio">
                {view.running}/{view.wanted}
              </span>
              <Strip tasks={view.tasks} />
              <span class={`text ${view.look}`}>{view.text}</span>
              <Day view={view} />
            </li>
          ))}
      </ul>
      {views.length > SHOWN_SERVICES && (
        <div class="buttons">
          <a href="#/services">All {count(views.length, 'service')}</a>
        </div>
      )}
    </>
  )
}

function RecentEvents() {
  const [periodMs, setPeriod] = useState(FIRST_MS)
  const { events, isLoaded, error } = useEvents(undefined, periodMs)
  const groups = useMemo(() => groupsOf(events).slice(0, SHOWN_EVENTS), [events])
  const isShort = isLoaded && groups.length < SHOWN_EVENTS
  useEffect(() => {
    if (isShort) setPeriod(HOUR_MS)
  }, [isShort])
  if (error) return <p class="error">Failed to load events: {error}</p>
  if (!isLoaded && events.length === 0) return <Loading what="events" />
  return <EventList groups={groups} empty="No events in the last hour." />
}
