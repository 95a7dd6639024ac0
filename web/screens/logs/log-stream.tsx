import { useEffect, useRef, useState } from 'preact/hooks'
import type { LogBatch, LogLine } from '../../../proto/console.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { openSocket } from '../../live/socket.ts'
import { tables, taskTitle } from '../../live/store.ts'
import { STACK_TARGET } from '../../model/moment.ts'
import { Loading } from '../../parts/loading.tsx'
import { LINES_MAX, LogView } from './log-view.ts'
import './logs.css'

const RETRY_MS = 1_000

interface LogStatus {
  /** `unknown` if the stream has failed before its first line. */
  readonly content: 'loading' | 'lines' | 'none' | 'unknown'
  readonly isTruncated: boolean
  /** Why the stream has ended, or '' while it is open. */
  readonly end: string
}

const LOADING: LogStatus = { content: 'loading', isTruncated: false, end: '' }

/** Shows the log lines that match a query of `/api/logs`. */
export function LogStream({
  query,
  isLive,
}: {
  readonly query: string
  /** Whether to follow new lines. */
  readonly isLive: boolean
}) {
  const list = useRef<HTMLDivElement>(null)
  const [status, setStatus] = useState(LOADING)
  // A container's stream ends when its process exits, so reload the lines when its state changes.
  const states = new URLSearchParams(query)
    .getAll('of')
    .map(id => tables.task.value.get(id))
    .map(task => task?.standalone && task.sinceMs)
    .join()
  useEffect(() => {
    if (!list.current) return undefined
    const view = new LogView(list.current, targetName)
    view.clear()
    return follow(view, query, isLive, setStatus)
  }, [query, states])
  return (
    <>
      {status.isTruncated && (
        <p class="notice wait" role="status">
          Only the latest {LINES_MAX.toLocaleString('en')} lines are shown. To see earlier lines,
          filter or download the logs.
        </p>
      )}
      <div class="log-frame">
        <div
          ref={list}
          class="log"
          role="log"
          aria-live="off"
          aria-label="Log lines"
          tabIndex={0}
        />
        {status.content === 'loading' && <Loading what="the logs" />}
        {status.content === 'none' && (
          <p role="status">
            {new URLSearchParams(query).has('find')
              ? 'No lines match the filter.'
              : 'No log lines.'}
            {status.end === '' && ' New lines appear as they are written.'}
          </p>
        )}
      </div>
      {status.end !== '' && <p role="status">{status.end}</p>}
    </>
  )
}

/** Returns the display name, such as `web.2`, for a task, service or stack reference. */
export function targetName(target: string): string {
  if (target.startsWith(STACK_TARGET)) return `Stack ${target.slice(STACK_TARGET.length)}`
  const task = tables.task.value.get(target)
  return task ? taskTitle(task) : nameOf(tables.service.value.get(target)) || target
}

/**
 * Nodes send their log lines independently, so after a reconnect the stream is rewound to this many
 * ms before the last received line.
 */
const OVERLAP_MS = 60_000

const outputOf = ([, , taskId, isStderr]: LogLine): string => `${taskId} ${String(isStderr)}`

const isAfter = ([ms, ns]: LogLine, other: LogLine | undefined): boolean =>
  !other || (ms - other[0] || ns - other[1]) > 0

/**
 * Streams log lines into the view and reconnects after a disconnect. Returns a function that stops
 * the stream.
 * @param isLive whether to follow new lines
 */
function follow(
  view: LogView,
  query: string,
  isLive: boolean,
  setStatus: (status: LogStatus) => void,
): () => void {
  let isOver = false
  let timer: ReturnType<typeof setTimeout> | undefined
  let socket: WebSocket
  let lastMs = 0
  let { content } = LOADING
  /** The last line of each task's stdout and stderr. */
  const last = new Map<string, LogLine>()
  const open = (): void => {
    const before = new Map(last)
    const firstMs = Number(/since=(\d+)/.exec(query)?.[1] ?? 0)
    const since = lastMs === 0 ? '' : `&since=${Math.max(firstMs, lastMs - OVERLAP_MS)}&resumed`
    const requested = lastMs === 0 ? query : query.replace(/&?(?:tail|since)=\d+/, '')
    socket = openSocket(`/api/logs?${requested}${since}${isLive ? '&follow' : ''}`)
    socket.onmessage = ({ data }: MessageEvent<string>) => {
      const { lines = [], warning, isEmpty, end } = JSON.parse(data) as LogBatch
      view.add(lines.filter(line => isAfter(line, before.get(outputOf(line)))))
      for (const line of lines)
        if (isAfter(line, last.get(outputOf(line)))) last.set(outputOf(line), line)
      lastMs = Math.max(lastMs, ...lines.map(([timeMs]) => timeMs))
      if (warning !== undefined) view.remark(warning)
      if (lines.length > 0) content = 'lines'
      else if (content === 'loading' && (isEmpty || end === '')) content = 'none'
      else if (content === 'loading' && end) content = 'unknown'
      if (end !== undefined) isOver = true
      const { isTruncated } = view
      setStatus({ content, isTruncated, end: end === '' ? 'End of logs.' : (end ?? '') })
    }
    socket.onclose = () => {
      if (!isOver) timer = setTimeout(open, RETRY_MS)
    }
  }
  setStatus(LOADING)
  open()
  return () => {
    isOver = true
    clearTimeout(timer)
    socket.close()
  }
}
