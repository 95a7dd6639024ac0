// An interactive shell in a standalone container or a task, regardless of which node it runs on.
import { Plug, RotateCw, SquareTerminal } from 'lucide-preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { ConsoleTaskRow } from '../../../proto/console.ts'
import { TaskState } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { shellWords } from '../../../services/format/shell-words.ts'
import { capitalize } from '../../../services/model/enum-names.ts'
import { nodeNameOf, services, tables, taskTitle } from '../../live/store.ts'
import { containerPath } from '../../model/containers.ts'
import { displayStateOf } from '../../model/display-state.ts'
import { Alert } from '../../parts/alert.tsx'
import { Button } from '../../parts/button.tsx'
import { Command } from '../../parts/command.tsx'
import { Empty } from '../../parts/empty.tsx'
import { Page, type PageProps } from '../../parts/page.tsx'
import { Select } from '../../parts/select.tsx'
import { Status } from '../../parts/shape.tsx'
import { type ShellRequest, execCommand } from './request.ts'
import { type TerminalStatus, openTerminal } from './terminal.ts'
import './shell.css'

const LOOKS = { connecting: 'starting', connected: 'running', disconnected: 'off' } as const

interface ShellSession extends ShellRequest {
  readonly task: ConsoleTaskRow
}

export function Shell({ id }: { readonly id: string }) {
  const task = tables.task.value.get(id)
  return (
    <Page title={`Shell in ${task ? taskTitle(task) : 'a task'}`} above={parentsOf(task)} isWide>
      <Sessions
        tasks={task && isRunning(task) ? [task] : []}
        empty={task ? 'The container is not running.' : 'The container no longer exists.'}
      />
    </Page>
  )
}

/** A shell in one of a service's running tasks. */
export function ServiceShell({ id }: { readonly id: string }) {
  const view = services.value.find(each => each.id === id || each.name === id)
  const above = [
    ['Services', '#/services'],
    ...(view ? [[view.name, `#/services/${view.id}`] as const] : []),
  ] as const
  const tasks = view?.tasks.filter(isRunning).toSorted((a, b) => naturalCompare(a.name, b.name))
  return (
    <Page title={`Shell in ${view?.name ?? 'a service'}`} above={above} isWide>
      <Sessions
        tasks={tasks ?? []}
        empty={view ? 'The service has no running tasks.' : 'The service no longer exists.'}
        hasChoice
      />
    </Page>
  )
}

function parentsOf(task: ConsoleTaskRow | undefined): NonNullable<PageProps['above']> {
  if (!task) return []
  const { standalone, name, service, serviceId } = task
  return standalone
    ? [
        ['Containers', '#/containers'],
        [name, `#${containerPath({ name, id: standalone.id })}`],
      ]
    : [
        ['Services', '#/services'],
        [service, `#/services/${serviceId}`],
      ]
}

/** A task that is STARTING has a process but has not passed its health check yet. */
function isRunning(task: ConsoleTaskRow): boolean {
  if (
    task.containerId === '' ||
    displayStateOf(task, tables.node.value.get(task.nodeId)) === 'lost'
  )
    return false
  if (task.standalone) return task.container === 'running'
  return task.state === TaskState.STARTING || task.state === TaskState.RUNNING
}

/** The form and the terminal. The first session opens automatically, and later ones on request. */
function Sessions({
  tasks,
  empty,
  hasChoice = false,
}: {
  readonly tasks: readonly ConsoleTaskRow[]
  readonly empty: string
  readonly hasChoice?: boolean
}) {
  const [session, setSession] = useState<ShellSession>()
  const [fields, setFields] = useState({ taskId: '', user: '', command: '' })
  const [error, setError] = useState('')
  const task = tasks.find(({ id }) => id === (fields.taskId || session?.task.id)) ?? tasks[0]
  const connect = (): void => {
    if (!task) return setError(empty)
    try {
      const command = shellWords(fields.command)
      setSession({ task, container: task.containerId, user: fields.user.trim(), command })
      setError('')
    } catch (thrown) {
      setError(capitalize(messageOf(thrown)))
    }
  }
  useEffect(() => {
    if (task && !session) connect()
  }, [task?.id])
  if (!session) return task ? null : <Empty icon={SquareTerminal}>{empty}</Empty>
  const input = (name: 'user' | 'command', placeholder: string) => (
    <input
      type="text"
      autocomplete="off"
      autocapitalize="off"
      spellcheck={false}
      placeholder={placeholder}
      value={fields[name]}
      onInput={event => setFields({ ...fields, [name]: event.currentTarget.value })}
    />
  )
  return (
    <>
      <form
        class="shell-options"
        onSubmit={event => {
          event.preventDefault()
          connect()
        }}
      >
        {hasChoice && (
          <label>
            Task
            <Select
              options={tasks.map(each => [
                each.id,
                `${taskTitle(each)} on ${nodeNameOf(each.nodeId)}`,
              ])}
              value={task?.id ?? ''}
              change={taskId => setFields({ ...fields, taskId })}
            />
          </label>
        )}
        <label>User{input('user', 'The container’s user')}</label>
        <label class="shell-command">
          Command{input('command', 'bash, or sh if bash is missing')}
        </label>
        <button type="submit" class="main">
          <Plug />
          Connect
        </button>
        {error !== '' && <Alert text={error} />}
      </form>
      <TerminalFrame session={session} reconnect={connect} />
      <Command line={execCommand(session)} />
    </>
  )
}

function TerminalFrame({
  session,
  reconnect,
}: {
  readonly session: ShellSession
  readonly reconnect: () => void
}) {
  const place = useRef<HTMLDivElement>(null)
  const [{ state, reason }, setStatus] = useState<TerminalStatus>({ state: 'connecting' })
  useEffect(
    () => (place.current ? openTerminal(place.current, session, setStatus) : undefined),
    [session],
  )
  const { task, user } = session
  return (
    <div class="terminal-frame">
      <div class="terminal-bar">
        <SquareTerminal />
        <b>{user === '' ? taskTitle(task) : `${user}@${taskTitle(task)}`}</b>
        <span class="soft">on {nodeNameOf(task.nodeId)}</span>
        <span role="status">
          <Status look={LOOKS[state]} text={capitalize(state)} />
        </span>
        <Button icon={RotateCw} onClick={reconnect}>
          Reconnect
        </Button>
      </div>
      {reason !== undefined && (
        <p class="terminal-reason" role="alert">
          {reason}
        </p>
      )}
      <div class="terminal-screen">
        <div ref={place} />
      </div>
    </div>
  )
}
