// Shows recent events, or the events around a given time. The time and filter are in the URL so
// that the view can be shared.
import { ChevronLeft, ChevronRight, History, ScrollText } from 'lucide-preact'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import { useHashLocation } from 'wouter-preact/use-hash-location'
import { useEvents } from '../live/events.ts'
import { mayInAnyStack } from '../live/permissions.ts'
import { services } from '../live/store.ts'
import { groupsOf } from '../model/event-groups.ts'
import { AROUND_MS, eventsPath, logsPath, momentOf } from '../model/moment.ts'
import { clock, dayName } from '../model/time.ts'
import { LinkButton } from '../parts/button.tsx'
import { Command } from '../parts/command.tsx'
import { EventList } from '../parts/events.tsx'
import { Loading } from '../parts/loading.tsx'
import { Page } from '../parts/page.tsx'
import { HOUR_MS, Period } from '../parts/period.tsx'
import { Select } from '../parts/select.tsx'

const SHOWN = 300

/** The events page. @param of the URL-encoded name or string to filter by */
export function Events({
  at = '',
  of = '',
}: {
  readonly at: string | undefined
  readonly of: string | undefined
}) {
  const [, navigate] = useHashLocation()
  const [periodMs, setPeriod] = useState<number>(HOUR_MS)
  const [kind, setKind] = useState('')
  const momentMs = momentOf(at)
  const text = decoded(of)
  const { events, isTruncated: isCut, isLoaded: isWhole, error } = useEvents(momentMs, periodMs)
  const groups = useMemo(() => {
    const wanted = text.toLowerCase()
    return groupsOf(
      events.filter(
        event =>
          (kind === '' || event.kind === kind) &&
          [event.name, event.serviceName, event.nodeName, event.message, event.action].some(each =>
            each.toLowerCase().includes(wanted),
          ),
      ),
    )
  }, [events, kind, text])
  const nothing = events.length > 0 ? 'No matching events.' : 'No events in this period.'
  const kinds = [...new Set(events.map(event => event.kind))].toSorted()
  const kindOptions = kinds.map(name => [name, name] as const)
  const list = useRef<HTMLDivElement>(null)
  useEffect(() => {
    list.current?.querySelector('[aria-current]')?.scrollIntoView({ block: 'center' })
  }, [momentMs, isWhole])
  return (
    <Page
      title="Events"
      lead={
        momentMs === undefined
          ? 'What changed in the cluster, and why'
          : `${dayName(momentMs)}, around ${clock(momentMs)}`
      }
      actions={momentMs !== undefined && <Around atMs={momentMs} of={text} />}
    >
      <div class="tools">
        {momentMs === undefined && <Period value={periodMs} change={setPeriod} />}
        <Select
          aria-label="Kind"
          options={[['', 'All kinds'], ...kindOptions]}
          value={kind}
          change={setKind}
        />
        <input
          type="search"
          aria-label="Filter events"
          placeholder="Filter by name, node or text"
          value={text}
          onInput={event =>
            navigate(eventsPath(momentMs, event.currentTarget.value), { replace: true })
          }
        />
      </div>
      <div ref={list} class="card">
        {error ? (
          <p class="error">Failed to load events: {error}</p>
        ) : !isWhole && groups.length === 0 ? (
          <Loading what="events" />
        ) : (
          <EventList groups={groups.slice(0, SHOWN)} empty={nothing} isExact momentMs={momentMs} />
        )}
      </div>
      {groups.length > SHOWN && (
        <p class="soft">{groups.length - SHOWN} older events are not shown.</p>
      )}
      {isCut && <p class="soft">Older events are no longer retained.</p>}
      <Command line={commandOf(momentMs, periodMs)} />
    </Page>
  )
}

function Around({ atMs, of }: { readonly atMs: number; readonly of: string }) {
  return (
    <>
      {services.value.some(({ name }) => name === of) && mayInAnyStack('logs') && (
        <LinkButton href={`#${logsPath([of], atMs)}`} icon={ScrollText}>
          Logs
        </LinkButton>
      )}
      <LinkButton href={`#${eventsPath(atMs - 2 * AROUND_MS, of)}`} icon={ChevronLeft}>
        Earlier
      </LinkButton>
      <LinkButton href={`#${eventsPath(atMs + 2 * AROUND_MS, of)}`} icon={ChevronRight}>
        Later
      </LinkButton>
      <LinkButton href={`#${eventsPath(undefined, of)}`} icon={History} isPrimary>
        Latest
      </LinkButton>
    </>
  )
}

function commandOf(momentMs: number | undefined, periodMs: number): string {
  if (momentMs === undefined) return `skein events --since ${periodMs / HOUR_MS}h`
  const [since = '', until = ''] = [momentMs - AROUND_MS, momentMs + AROUND_MS].map(ms =>
    new Date(ms).toISOString().replace(/\.\d+/, ''),
  )
  return `skein events --since ${since} --until ${until}`
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
