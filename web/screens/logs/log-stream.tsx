import { useEffect, useRef, useState } from 'preact/hooks'
import type { LogBatch, LogLine } from '../../../proto/console.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import { openSocket } from '../../live/socket.ts'
import { tables, taskTitle } from '../../live/store.ts'
import { STACK_TARGET } from '../../model/moment.ts'
import { LogView } from './log-view.ts'
import './logs.css'

const RETRY_MS = 1_000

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
  const [end, setEnd] = useState('')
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
    return follow(view, query, isLive, setEnd)
  }, [query, states])
  return (
    <>
      <div ref={list} class="log" role="log" aria-live="off" aria-label="Log lines" tabIndex={0} />
      {end !== '' && <p role="status">{end}</p>}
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
  setStatus: (text: string) => void,
): () => void {
  let isOver = false
  let timer: ReturnType<typeof setTimeout> | undefined
  let socket: WebSocket
  let lastMs = 0
  /** The last line of each task's stdout and stderr. */
  const last = new Map<string, LogLine>()
  const open = (): void => {
    const before = new Map(last)
    const firstMs = Number(/since=(\d+)/.exec(query)?.[1] ?? 0)
    const since = lastMs === 0 ? '' : `&since=${Math.max(firstMs, lastMs - OVERLAP_MS)}&resumed`
    const requested = lastMs === 0 ? query : query.replace(/&?(?:tail|since)=\d+/, '')
    socket = openSocket(`/api/logs?${requested}${since}${isLive ? '&follow' : ''}`)
    socket.onmessage = ({ data }: MessageEvent<string>) => {
      const { lines = [], warning, end } = JSON.parse(data) as LogBatch
      view.add(lines.filter(line => isAfter(line, before.get(outputOf(line)))))
      for (const line of lines)
        if (isAfter(line, last.get(outputOf(line)))) last.set(outputOf(line), line)
      lastMs = Math.max(lastMs, ...lines.map(([timeMs]) => timeMs))
      if (warning !== undefined) view.remark(warning)
      if (end === undefined) return
      isOver = true
      setStatus(end === '' ? 'End of logs.' : end)
    }
    socket.onclose = () => {
      if (!isOver) timer = setTimeout(open, RETRY_MS)
    }
  }
  setStatus('')
  open()
  return () => {
    isOver = true
    clearTimeout(timer)
    socket.close()
  }
}
