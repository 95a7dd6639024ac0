import { Fragment } from 'preact'
import type { Event } from '../../proto/index.ts'
import { actionText, eventDetail } from '../../services/events/event.ts'
import { nodeNameOf, tables, tasksByService } from '../live/store.ts'
import { plain } from '../model/ansi.ts'
import { type EventGroup, isBadNews, outcomeSuffix } from '../model/event-groups.ts'
import { eventsPath } from '../model/moment.ts'
import { count } from '../model/text.ts'
import { dayName, exactTime, second } from '../model/time.ts'
import { Moment } from './time.tsx'
import './events.css'

/** Route prefixes for the object kinds that have a detail page. */
const PAGES: Readonly<Record<string, string>> = {
  service: '/services/',
  node: '/nodes/',
  task: '/tasks/',
  container: '/containers/',
}

export interface EventListProps {
  /** The event groups, newest first. */
  readonly groups: readonly EventGroup[]
  readonly empty: string
  /** Whether to show absolute times instead of relative times. */
  readonly isExact?: boolean
  /** Highlights the event at or just before this time. */
  readonly momentMs?: number | undefined
}

/**
 * Lists events and their causes. Follow-up events are collapsed under the event that caused them.
 */
export function EventList({ groups, empty, isExact = false, momentMs }: EventListProps) {
  if (groups.length === 0) return <p class="soft">{empty}</p>
  const meant =
    momentMs === undefined ? undefined : groups.find(({ event }) => event.atMs <= momentMs)
  return (
    <ul class="events">
      {groups.map((group, at) => {
        const { event, rest } = group
        const day = isExact ? dayName(event.atMs) : ''
        const isNewDay = day !== '' && day !== dayName(groups[at - 1]?.event.atMs ?? Date.now())
        return (
          // Use the group's oldest event as the key, so that the group stays expanded when new
          // events are added.
          <Fragment key={keyOf(rest.at(-1) ?? event)}>
            {isNewDay && <li class="date">{day}</li>}
            <li aria-current={group === meant ? 'true' : undefined}>
              {isExact ? <Exact atMs={event.atMs} /> : <Moment atMs={event.atMs} />}
              <div>
                <Sentence event={event} rest={rest} />
                {rest.length > 0 && (
                  <details open={group === meant && rest.some(({ atMs }) => atMs === momentMs)}>
                    <summary>{count(rest.length, 'more event')}</summary>
                    <ul>
                      {rest.map(each => (
                        <li key={keyOf(each)}>
                          <Exact atMs={each.atMs} />
                          <Sentence event={each} />
                        </li>
                      ))}
                    </ul>
                  </details>
                )}
              </div>
            </li>
          </Fragment>
        )
      })}
    </ul>
  )
}

const keyOf = ({ version, position }: Event): string => `${version}.${position}`

function Exact({ atMs }: { readonly atMs: number }) {
  return (
    <a class="moment" href={`#${eventsPath(atMs)}`}>
      <time dateTime={new Date(atMs).toISOString()} title={exactTime(atMs)}>
        {second(atMs)}
      </time>
    </a>
  )
}

function Sentence({
  event,
  rest = [],
}: {
  readonly event: Event
  readonly rest?: readonly Event[]
}) {
  const detail = eventDetail(event)
  return (
    <p>
      <span class="soft">{event.kind}</span> <Subject event={event} />{' '}
      <span class={isBadNews(event) ? 'bad-news' : ''}>{actionText(event.action)}</span>
      {event.kind === 'task' && event.nodeName !== '' && ` on ${event.nodeName}`}
      {detail && `: ${plain(detail)}`}
      {event.cause !== '' && <span class="soft">, because {plain(event.cause)}</span>}
      {outcomeSuffix(event, rest)}
    </p>
  )
}

function Subject({ event: { kind, name, objectId } }: { readonly event: Event }) {
  const page = PAGES[kind]
  const isThere =
    kind === 'container'
      ? tasksByService.value.get('')?.some(({ standalone }) => standalone?.id === objectId)
      : kind in tables && tables[kind as 'task'].value.has(objectId)
  // The event for a node joining the cluster does not include the node's name, so look up its
  // current name.
  const known = kind === 'node' ? nodeNameOf(objectId) : ''
  const text = known || name || objectId.slice(0, 12)
  return page !== undefined && isThere ? <a href={`#${page}${objectId}`}>{text}</a> : <b>{text}</b>
}
