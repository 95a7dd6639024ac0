import { Pause, Play, RefreshCw, Unlink } from 'lucide-preact'
import type { GitLinkStatus } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { linkedStack } from '../../../services/git/link-text.ts'
import { control } from '../../live/call.ts'
import { Action } from '../../parts/action.tsx'
import { SaveLink } from './link-dialog.tsx'

const ACTIONS = {
  sync: {
    label: 'Sync',
    icon: RefreshCw,
    command: 'skein git sync',
    effect:
      'The newest commit is deployed now, even if it has been tried. It ends a build in progress, and replaces changes that were made by hand.',
    result: 'deploying the newest commit',
  },
  pause: {
    label: 'Pause',
    icon: Pause,
    command: 'skein git pause',
    effect:
      'No commit is deployed until you resume the link. A rollout that has started continues.',
    result: 'link paused',
  },
  resume: {
    label: 'Resume',
    icon: Play,
    command: 'skein git resume',
    effect: 'The newest commit is deployed, unless it has already been tried.',
    result: 'link resumed',
  },
  unlink: {
    label: 'Unlink',
    icon: Unlink,
    command: 'skein git unlink',
    effect: 'The link is removed with its credentials and variables. The stack keeps running.',
    result: 'unlinked',
  },
} as const

export function LinkActions({
  status,
  reload,
}: {
  readonly status: GitLinkStatus
  readonly reload: () => void
}) {
  const stack = linkedStack(status)
  const action = (verb: keyof typeof ACTIONS) => {
    const { label, icon, command, effect, result } = ACTIONS[verb]
    return (
      <Action
        key={verb}
        label={`${label}…`}
        title={`${label} ${stack}`}
        icon={icon}
        isDangerous={verb === 'unlink'}
        command={`${command} ${shellQuote(stack)}`}
        run={async () => {
          await control[`${verb}Git`]({ stack })
          reload()
          return `${stack}: ${result}`
        }}
      >
        <p>{effect}</p>
      </Action>
    )
  }
  return (
    <>
      {status.link?.paused ? [action('resume')] : [action('sync'), action('pause')]}
      <SaveLink status={status} done={reload} />
      {action('unlink')}
    </>
  )
}
