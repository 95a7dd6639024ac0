// An interactive shell in a standalone container or a task, regardless of which node it runs on.
import { Plug, RotateCw, SquareTerminal } from 'lucide-preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import type { ConsoleTaskRow } from '../../../proto/console.ts'
import { TaskState } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { shellWords } from '../../../services/format/shell-words.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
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
  /** Undefined for a shell in a new container. */
  readonly task?: ConsoleTaskRow
}

/** The choice in the list of tasks that starts a one-off container. */
const NEW_CONTAINER = 'new'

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

/** A shell in one of a service's running tasks, or in a new container with its settings. */
export function ServiceShell({ id }: { readonly id: string }) {
  const view =
    services.value.find(each => each.id === id) ?? services.value.find(each => each.name === id)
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
        service={view?.service.oneOff ? undefined : view?.name}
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
  service,
}: {
  readonly tasks: readonly ConsoleTaskRow[]
  readonly empty: string
  /** The name of the service, if the user can choose among its tasks and a new container. */
  readonly service?: string | undefined
}) {
  const [session, setSession] = useState<ShellSession>()
  const [fields, setFields] = useState({ taskId: '', user: '', command: '' })
  const [error, setError] = useState('')
  const chosen = fields.taskId || (session && (session.task?.id ?? NEW_CONTAINER))
  const task =
    chosen === NEW_CONTAINER ? undefined : (tasks.find(({ id }) => id === chosen) ?? tasks[0])
  const connect = (): void => {
    if (!task && service === undefined) return setError(empty)
    try {
      const target = task ? { task, container: task.containerId } : { container: '', service }
      setSession({ ...target, user: fields.user.trim(), command: shellWords(fields.command) })
      setError('')
    } catch (thrown) {
      setError(capitalize(messageOf(thrown)))
    }
  }
  useEffect(() => {
    if (task && !session) connect()
  }, [task?.id])
  if (!session && task) return null
  if (!session)
    return (
      <Empty icon={SquareTerminal}>
        {empty}{' '}
        {service !== undefined && (
          <Button icon={Plug} onClick={connect}>
            Open a shell in a new container
          </Button>
        )}
      </Empty>
    )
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
        {service !== undefined && (
          <label>
            Task
            <Select
              options={[
                ...tasks.map(
                  each => [each.id, `${taskTitle(each)} on ${nodeNameOf(each.nodeId)}`] as const,
                ),
                [NEW_CONTAINER, 'A new container'],
              ]}
              value={task?.id ?? NEW_CONTAINER}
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
  const { task, service, user } = session
  const title = task ? taskTitle(task) : service
  return (
    <div class="terminal-frame">
      <div class="terminal-bar">
        <SquareTerminal />
        <b>{user === '' ? title : `${user}@${title}`}</b>
        <span class="soft">{task ? `on ${nodeNameOf(task.nodeId)}` : 'in a new container'}</span>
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
