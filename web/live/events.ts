import { useEffect, useState } from 'preact/hooks'
import type { Event } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { AROUND_MS } from '../model/moment.ts'
import { control } from './call.ts'
import { version } from './store.ts'

export interface EventQueryResult {
  /** The events, oldest first. */
  readonly events: readonly Event[]
  /** Whether older events in the requested period have been discarded. */
  readonly isTruncated: boolean
  /** Whether the manager has responded. */
  readonly isLoaded: boolean
  /** The reason why the first request failed. It is retried until it succeeds. */
  readonly error?: string
}

const NONE: EventQueryResult = { events: [], isTruncated: false, isLoaded: false }
const PAUSE_MS = 1_000
/** Maximum number of events on the page. The oldest are dropped first. */
const EVENTS_MAX = 5_000

/**
 * Loads either the events around a point in time or the most recent events, and appends new events
 * as they occur.
 * @param momentMs the point in time, or undefined to load the most recent period
 */
export function useEvents(momentMs: number | undefined, periodMs: number): EventQueryResult {
  const [found, setFound] = useState<EventQueryResult>(NONE)
  useEffect(() => {
    let isOver = false
    let [events, isTruncated]: [readonly Event[], boolean] = [[], false]
    const sinceMs = momentMs === undefined ? Date.now() - periodMs : momentMs - AROUND_MS
    const untilMs = momentMs === undefined ? Infinity : momentMs + AROUND_MS
    const fetchEvents = async (): Promise<void> => {
      for (let isMore = true; isMore && !isOver;) {
        const last = events.at(-1)
        const place = { afterVersion: last?.version ?? 0, afterPosition: last?.position ?? 0 }
        const response = await control.listEvents({ ...place, sinceMs, limit: 1_000 })
        const wanted = response.events.filter(({ atMs }) => atMs <= untilMs)
        isTruncated ||= last === undefined && response.cut
        events = [...events, ...wanted].slice(-EVENTS_MAX)
        isMore = response.more && wanted.length === response.events.length
      }
    }
    const follow = async (): Promise<void> => {
      let seen = -1
      while (!isOver) {
        const present = version.peek()
        if (present !== seen) {
          const before = events
          const isLoaded = await fetchEvents().then(
            () => true,
            (thrown: unknown) => {
              if (seen === -1 && !isOver) setFound({ ...NONE, error: messageOf(thrown) })
              return false
            },
          )
          if (isLoaded && !isOver && (seen === -1 || events.at(-1) !== before.at(-1)))
            setFound({ events, isTruncated, isLoaded: true })
          if (isLoaded) seen = present
        }
        if (seen !== -1 && Date.now() > untilMs + PAUSE_MS) return
        await new Promise(resolve => setTimeout(resolve, PAUSE_MS))
      }
    }
    setFound(before => ({ ...before, isLoaded: false }))
    void follow()
    return () => {
      isOver = true
    }
  }, [momentMs, periodMs])
  return found
}
