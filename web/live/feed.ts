// Reads the change stream from the manager that serves the console, and resumes it after a
// disconnect.
import type { ConsoleErrorResponse, ConsoleUpdate } from '../../proto/console.ts'
import { messageOf } from '../../runtime/errors.ts'
import { SESSION_HEADER } from '../../services/permissions/console-session.ts'

/**
 * The connection state. `closed` means that the manager denied access, so the client does not
 * reconnect.
 */
export type ConnectionState =
  | { readonly state: 'opening' }
  | { readonly state: 'live' }
  | { readonly state: 'lost'; readonly sinceMs: number; readonly reason: string }
  | { readonly state: 'closed'; readonly reason: string }

/** Idle timeout of the stream. The manager sends a message at least every two seconds. */
const IDLE_TIMEOUT_MS = 5_000
const RETRY_MS = 250
const RETRY_MAX_MS = 2_000

export interface FeedListener {
  update(update: ConsoleUpdate): void
  line(line: ConnectionState): void
  /** The version up to which the page has received all changes. */
  version(): number
  sessionToken(): string
}

/** The open stream. A page or worker follows only one. */
let reading: AbortController | undefined
let needsSnapshot = false

/** Interrupts the stream, which is then reopened immediately. */
class FeedReloadError extends Error {}

/** Replaces all objects. The stream has no changes for those that a role change hides or shows. */
export function reloadFeed(): void {
  needsSnapshot = true
  reading?.abort(new FeedReloadError())
}

export async function follow(listener: FeedListener): Promise<void> {
  let waitMs = RETRY_MS
  let sinceMs = 0
  for (;;) {
    let reason = 'the connection was closed'
    try {
      await read(listener, () => {
        waitMs = RETRY_MS
        sinceMs = 0
      })
    } catch (error) {
      // Reading an aborted body may fail with a generic error instead of the reason.
      if (reading?.signal.reason instanceof FeedReloadError) continue
      if (error instanceof AccessDeniedError)
        return listener.line({ state: 'closed', reason: error.message })
      reason = messageOf(error)
    }
    sinceMs ||= Date.now()
    listener.line({ state: 'lost', sinceMs, reason })
    await new Promise(resolve => setTimeout(resolve, waitMs * (0.75 + Math.random() / 2)))
    waitMs = Math.min(2 * waitMs, RETRY_MAX_MS)
  }
}

/** Thrown if the user must log in or has no permission to view anything. */
class AccessDeniedError extends Error {}

async function read(listener: FeedListener, opened: () => void): Promise<void> {
  const stream = new AbortController()
  reading = stream
  let timer: ReturnType<typeof setTimeout> | undefined
  const resetIdleTimer = (): void => {
    clearTimeout(timer)
    timer = setTimeout(
      () => stream.abort(new Error('the manager stopped responding')),
      IDLE_TIMEOUT_MS,
    )
  }
  resetIdleTimer()
  try {
    const since = needsSnapshot ? 0 : listener.version()
    const response = await fetch(`/api/stream?since=${since}`, {
      headers: { [SESSION_HEADER]: listener.sessionToken() },
      signal: stream.signal,
    })
    if (!response.ok || !response.body) throw await responseError(response)
    let text = ''
    let isLive = false
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
    for (;;) {
      const { value, done } = await reader.read()
      if (done) return
      resetIdleTimer()
      const events = (text + value).split('\n\n')
      text = events.pop() ?? ''
      for (const event of events) {
        if (!event.startsWith('data: ')) continue
        const update = JSON.parse(event.slice('data: '.length)) as ConsoleUpdate
        listener.update(update)
        if (isLive || update.version === undefined) continue
        isLive = true
        needsSnapshot = false
        opened()
        listener.line({ state: 'live' })
      }
    }
  } finally {
    clearTimeout(timer)
  }
}

async function responseError(response: Response): Promise<Error> {
  const { message } = (await response.json().catch(() => ({}))) as Partial<ConsoleErrorResponse>
  const reason = message ?? `the manager returned HTTP ${response.status}`
  return response.status === 401 || response.status === 403
    ? new AccessDeniedError(reason)
    : new Error(reason)
}
