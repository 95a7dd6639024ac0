import { Undo2 } from 'lucide-preact'
import { shellQuote } from '../../runtime/text.ts'
import { rollBack } from '../live/edit.ts'
import type { ServiceView } from '../model/service.ts'
import { Action } from './action.tsx'
import { DeployNotice } from './deploy-notice.tsx'
import { rollbackCommand } from '../../services/model/rollback-command.ts'

export function RollBack({ service, name }: Pick<ServiceView, 'service' | 'name'>) {
  if (!service.hasPrevious) return null
  return (
    <Action
      label="Roll back…"
      icon={Undo2}
      title={`Roll back ${name}`}
      command={`skein service rollback ${shellQuote(name)}`}
      run={async () => {
        await rollBack(service)
        return `${name}: rolling back to the previous version`
      }}
    >
      <p>This restores the service’s settings from before the last change.</p>
      {service.filesChangedAtMs ? (
        <p>
          The last deploy also changed files in its volumes. To restore those too, roll the stack
          back instead: <code>{rollbackCommand(service)}</code>
        </p>
      ) : null}
      <DeployNotice objects={[service]} />
    </Action>
  )
}
