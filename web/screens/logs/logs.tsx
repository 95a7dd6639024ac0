// Streams the logs of stacks, services, tasks and containers, including removed tasks.
import { Download, ScrollText } from 'lucide-preact'
import { useEffect, useState } from 'preact/hooks'
import { messageOf } from '../../../runtime/errors.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { apiResponse } from '../../live/call.ts'
import { containers } from '../../live/containers.ts'
import { useCall } from '../../live/query.ts'
import { services } from '../../live/store.ts'
import { STACK_TARGET, logsPath, momentOf } from '../../model/moment.ts'
import { projectOfService } from '../../../services/project/compose-project.ts'
import { clock } from '../../model/time.ts'
import { Button } from '../../parts/button.tsx'
import { Command } from '../../parts/command.tsx'
import { Empty, NoServices } from '../../parts/empty.tsx'
import { Select } from '../../parts/select.tsx'
import { LogStream, targetName } from './log-stream.tsx'
import { Page } from '../../parts/page.tsx'
import { saveFile } from '../../parts/save-file.ts'
import { showToast } from '../../parts/toast.tsx'

const TYPING_MS = 400
/**
 * The selectable time ranges, in ms. A value of 0 selects a fixed number of lines instead of a time
 * range.
 */
const PERIODS = [
  [0, 'Last 500 lines'],
  [900_000, 'Last 15 minutes'],
  [3_600_000, 'Last 1 hour'],
  [86_400_000, 'Last 1 day'],
  [604_800_000, 'Last 7 days'],
] as const

/** The time range shown before and after the selected time. */
const AROUND_MS = 5 * 60_000

export interface LogsProps {
  /** Service or task names or IDs, or `stack:NAME`, separated by `+`. */
  readonly of?: string
  /** If set, shows the logs around this time. By default, the view follows the latest lines. */
  readonly at?: string | undefined
}

export function Logs({ of = '', at = '' }: LogsProps) {
  const momentMs = momentOf(at)
  const targets = of.split('+').filter(Boolean).map(decodeURIComponent)
  const [text, setText] = useState('')
  const [find, setFind] = useState('')
  const [period, setPeriod] = useState(0)
  useEffect(() => {
    const timer = setTimeout(() => setFind(text.trim()), TYPING_MS)
    return () => clearTimeout(timer)
  }, [text])
  const query = queryOf(targets, find, period, momentMs)
  const go = (next: readonly string[], atMs = momentMs): void =>
    void (location.hash = logsPath(next, atMs))
  return (
    <Page
      title="Logs"
      lead="The output of services and containers, merged by time"
      isWide
      actions={targets.length > 0 && <DownloadLogs query={query} />}
    >
      <div class="tools">
        {targets.map(target => (
          <button
            key={target}
            type="button"
            aria-label={`Remove ${targetName(target)} from the view`}
            onClick={() => go(targets.filter(each => each !== target))}
          >
            {targetName(target)} ×
          </button>
        ))}
        <TargetSelect targets={targets} add={target => go([...targets, target])} />
        <input
          type="search"
          aria-label="Filter log lines"
          placeholder="Filter log lines"
          value={text}
          onInput={event => setText(event.currentTarget.value)}
        />
        {momentMs === undefined ? (
          <Select aria-label="Time range" options={PERIODS} value={period} change={setPeriod} />
        ) : (
          <a class="button" href={`#${logsPath(targets)}`} title="Show the latest lines">
            Around {clock(momentMs)} ×
          </a>
        )}
      </div>
      {targets.length === 0 && services.value.length + containers.value.length === 0 ? (
        <NoServices>
          This page shows service logs from all nodes. No services are deployed yet.
        </NoServices>
      ) : targets.length === 0 ? (
        <Empty icon={ScrollText}>
          Choose one or more services or containers to view their logs.
        </Empty>
      ) : (
        <>
          <LogStream query={query} isLive={momentMs === undefined} />
          <Command line={commandOf(targets, find, momentMs)} />
        </>
      )}
    </Page>
  )
}

function TargetSelect({
  targets,
  add,
}: {
  readonly targets: readonly string[]
  readonly add: (target: string) => void
}) {
  const stacks = new Set(services.value.flatMap(({ service }) => projectOfService(service) || []))
  const groups = {
    Stacks: [...stacks].map(name => [STACK_TARGET + name, name] as const),
    Services: services.value.map(({ name }) => [name, name] as const),
    Containers: containers.value.map(({ task, name }) => [task.id, name] as const),
  }
  return (
    <select
      aria-label="Add a service or container"
      value=""
      onChange={event => add(event.currentTarget.value)}
    >
      <option value="">{targets.length === 0 ? 'Choose' : 'Add'} a service or container</option>
      {Object.entries(groups).map(([label, all]) => {
        const options = all.filter(([target]) => !targets.includes(target))
        return (
          options.length > 0 && (
            <optgroup key={label} label={label}>
              {options.map(([target, name]) => (
                <option key={target} value={target}>
                  {name}
                </option>
              ))}
            </optgroup>
          )
        )
      })}
    </select>
  )
}

function commandOf(targets: readonly string[], find: string, momentMs: number | undefined): string {
  const words = targets.map(target => target.replace(STACK_TARGET, ''))
  if (targets.length === 1 && words[0] !== targets[0]) words.unshift('--stack')
  if (find !== '') words.unshift('--grep', find)
  const names = words.map(shellQuote).join(' ')
  if (momentMs === undefined) return `skein logs -f ${names}`
  const [since = '', until = ''] = [momentMs - AROUND_MS, momentMs + AROUND_MS].map(ms =>
    new Date(ms).toISOString(),
  )
  return `skein logs --since ${since} --until ${until} ${names}`
}

function queryOf(
  targets: readonly string[],
  find: string,
  periodMs: number,
  momentMs: number | undefined,
): string {
  const query = new URLSearchParams(
    targets.map(target =>
      target.startsWith(STACK_TARGET)
        ? ['stack', target.slice(STACK_TARGET.length)]
        : ['of', target],
    ),
  )
  if (find !== '') query.set('find', find)
  if (momentMs !== undefined) {
    query.set('since', String(momentMs - AROUND_MS))
    query.set('until', String(momentMs + AROUND_MS))
  } else if (periodMs === 0) query.set('tail', '500')
  else query.set('since', String(Date.now() - periodMs - (Date.now() % 60_000)))
  return query.toString()
}

/** Fetches the file, because a link cannot send the session token. */
function DownloadLogs({ query }: { readonly query: string }) {
  const { isBusy, run } = useCall(async () => {
    try {
      const response = await apiResponse(`/api/logs?${query}`)
      saveFile('skein.log', await response.blob())
    } catch (error) {
      showToast(`Failed to download the logs: ${messageOf(error)}`)
    }
  })
  return (
    <Button icon={Download} disabled={isBusy} onClick={run}>
      {isBusy ? 'Downloading…' : 'Download'}
    </Button>
  )
}
