import { Undo2 } from 'lucide-preact'
import { shellQuote } from '../../runtime/text.ts'
import { rollBack } from '../live/edit.ts'
import type { ServiceView } from '../model/service.ts'
import { Action } from './action.tsx'
import { DeployNotice } from './deploy-notice.tsx'
import { rollbackCommand } from '../../services/model/rollback-command.ts'
import { STACK_LABEL } from '../../services/model/compose-project.ts'
import { useCheckpoints } from '../live/checkpoints.ts'
import { StackRollback } from './stack-rollback.tsx'

type RollBackProps = Pick<ServiceView, 'service' | 'name'>

export function RollBack({ service, name }: RollBackProps) {
  const stack = (service.watch && service.spec?.annotations?.labels[STACK_LABEL]) || ''
  const list = useCheckpoints(stack, service.meta?.version).data
  const checkpoint = list?.checkpoints.find(({ id }) => id === list.undoIds[service.id])
  return (
    <>
      {checkpoint && (
        <StackRollback label="Roll back with data…" name={stack} checkpoint={checkpoint} />
      )}
      <RollBackService service={service} name={name} />
    </>
  )
}

function RollBackService({ service, name }: RollBackProps) {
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
