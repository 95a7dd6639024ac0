import { type LucideIcon, Pause, Play, RotateCw, Square, Trash2, Zap } from 'lucide-preact'
import { useQuery } from '../../live/query.ts'
import type { ContainerView } from '../../model/containers.ts'
import { count } from '../../model/text.ts'
import { Action } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import { type ContainerOperation, appliesTo, operationCommand } from './operations.ts'
import { inheritedVolumesOf, perform } from './perform.ts'

interface Wording {
  readonly verb: string
  readonly done: string
  readonly icon: LucideIcon
  readonly effect: string
}

export const WORDING: Readonly<Record<ContainerOperation, Wording>> = {
  start: {
    verb: 'Start',
    done: 'started',
    icon: Play,
    effect: 'Files and settings are unchanged since the last run.',
  },
  stop: {
    verb: 'Stop',
    done: 'stopped',
    icon: Square,
    effect:
      'Sends the stop signal, and kills the process if it is still running after the stop timeout (10 seconds by default). Files are kept.',
  },
  restart: {
    verb: 'Restart',
    done: 'restarted',
    icon: RotateCw,
    effect: 'Stops the process and starts it again on the same node. Files are kept.',
  },
  pause: {
    verb: 'Pause',
    done: 'paused',
    icon: Pause,
    effect: 'Freezes all processes until you resume them. They keep their memory.',
  },
  unpause: {
    verb: 'Resume',
    done: 'resumed',
    icon: Play,
    effect: 'The paused processes continue.',
  },
  kill: {
    verb: 'Kill',
    done: 'killed',
    icon: Zap,
    effect: 'Sends SIGKILL, so the process cannot save its data.',
  },
  rm: {
    verb: 'Remove',
    done: 'removed',
    icon: Trash2,
    effect:
      'Kills the process if it is running, and deletes the logs and all files outside volumes. Named volumes are kept.',
  },
}

/** The button and dialog for an operation. It skips containers to which it does not apply. */
export function ContainerAction({
  operation,
  views,
  isPrimary = false,
  onDone,
}: {
  readonly operation: ContainerOperation
  readonly views: readonly ContainerView[]
  readonly isPrimary?: boolean
  readonly onDone?: () => void
}) {
  const [withVolumes, setWithVolumes] = useDialogState(false)
  const { verb, done, icon, effect } = WORDING[operation]
  const targets = views.filter(view => appliesTo(operation, view))
  // The dialog is still open when the last container reaches its new state.
  const shown = targets.length > 0 ? targets : views
  const subject = shown.length === 1 ? (shown[0]?.name ?? '') : count(shown.length, 'container')
  const { data: inherited = [] } = useQuery(
    async () => (withVolumes ? (await Promise.all(shown.map(inheritedVolumesOf))).flat() : []),
    [withVolumes, shown.map(({ id }) => id).join()],
  )
  const removal = inherited.length > 0 ? ` && docker volume rm ${inherited.join(' ')}` : ''
  return (
    <Action
      label={`${verb}…`}
      title={`${verb} ${subject}`}
      icon={icon}
      isPrimary={isPrimary}
      isDangerous={operation === 'rm' || operation === 'kill'}
      disabled={targets.length === 0}
      command={operationCommand(operation, shown, withVolumes) + removal}
      run={async () => {
        await perform(operation, targets, withVolumes)
        onDone?.()
        return `${subject}: ${done}`
      }}
    >
      <p>{effect}</p>
      {operation === 'rm' && (
        <label class="check">
          <input
            type="checkbox"
            checked={withVolumes}
            onChange={event => setWithVolumes(event.currentTarget.checked)}
          />
          Also remove anonymous volumes
        </label>
      )}
    </Action>
  )
}
