// Shareable URLs for the events and logs at a point in time.

/** The time range shown before and after the selected time. */
export const AROUND_MS = 15 * 60_000
/** The URL segment that selects the latest events. */
const NOW = 'now'

/**
 * Returns the path of the events page.
 * @param of a name or string to filter events by; all events by default
 */
export function eventsPath(atMs: number | undefined, of = ''): string {
  const at = timeOf(atMs)
  const filter = of === '' ? '' : `/${encodeURIComponent(of)}`
  return atMs === undefined && of === '' ? '/events' : `/events/${at}${filter}`
}

/** The prefix of a target of the logs page that is a whole stack. */
export const STACK_TARGET = 'stack:'

/**
 * Returns the path of the logs page for the given services and tasks. The page shows the lines at
 * the given time, or the latest lines by default.
 */
export function logsPath(of: readonly string[], atMs?: number): string {
  const moment = atMs === undefined ? '' : `/${timeOf(atMs)}`
  return `/logs/${of.map(encodeURIComponent).join('+')}${moment}`
}

const timeOf = (atMs: number | undefined): string =>
  atMs === undefined ? NOW : new Date(atMs).toISOString().replace('.000', '')

/** Parses the time in a URL. Returns undefined if the URL selects the latest events. */
export function momentOf(at: string): number | undefined {
  const ms = Date.parse(at)
  return at === NOW || Number.isNaN(ms) ? undefined : ms
}
