// Rolls a stack back, with its data if it has a checkpoint.
import { useState } from 'preact/hooks'
import type { Checkpoint } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { restoreSummary } from '../../services/format/checkpoint.ts'
import { shortCheckpointId } from '../../services/data/checkpoint.ts'
import { capitalize } from '../../services/kinds/enum-names.ts'
import { control } from '../live/call.ts'
import { usePlan } from '../live/plan.ts'
import { ConfirmDialog, DialogButton } from './action.tsx'
import { Alert } from './alert.tsx'
import { Loading } from './loading.tsx'
import { Plan } from './plan.tsx'
import { RestorePlan } from './restore-plan.tsx'

interface StackRollbackProps {
  readonly label: string
  readonly name: string
  readonly checkpoint: Checkpoint | undefined
  /** If set, the user may roll back to this revision without its data. */
  readonly revision?: number
  /** Whether the checkpoint is from before a release that has failed. */
  readonly isAdvised?: boolean
}

export function StackRollback(props: StackRollbackProps) {
  return (
    <DialogButton
      label={props.label}
      isDangerous={props.revision === undefined || props.isAdvised === true}
      dialog={close => <RollbackDialog {...props} close={close} />}
    />
  )
}

function RollbackDialog(props: StackRollbackProps & { readonly close: () => void }) {
  const { label, name, checkpoint, isAdvised = false, close } = props
  const isDataOptional = props.revision !== undefined
  const revision = props.revision ?? checkpoint?.revision ?? 0
  const checkpointId = checkpoint?.id ?? ''
  const [withData, setWithData] = useState(isAdvised || !isDataOptional)
  const request = withData ? { name, withData, checkpointId } : { name, revision }
  const { data, error, isBusy, confirm } = usePlan(
    () => control.rollBackStack({ ...request, dryRun: true }),
    [withData, checkpointId],
  )
  // Until its plan arrives, a rollback with data must not show the plan for the code alone.
  const plan = !isBusy && error === '' && (!withData || data?.checkpoint) ? data : undefined
  const choice = withData ? `--checkpoint ${shortCheckpointId(checkpointId)}` : `--to ${revision}`
  return (
    <ConfirmDialog
      label={label}
      verb={withData ? 'Roll back with data' : 'Roll back'}
      title={`Roll back ${name}${revision ? ` to revision ${revision}` : ''}`}
      command={`skein stack rollback ${choice} ${shellQuote(name)}`}
      isDangerous={withData}
      isIncomplete={!plan}
      close={close}
      run={async () => {
        await confirm(planToken => control.rollBackStack({ ...request, planToken }))
        // The top of the stack's page follows the rollback, and then offers to undo it.
        location.hash = `/stacks/${name}`
        scrollTo(0, 0)
        return `${name}: rolling back${withData ? ' with data' : ` to revision ${revision}`}`
      }}
    >
      {checkpoint && isDataOptional && (
        <label class="check">
          <input type="checkbox" checked={withData} onChange={() => setWithData(!withData)} />
          With data, from checkpoint {shortCheckpointId(checkpointId)}
        </label>
      )}
      {withData && plan?.checkpoint && (
        <RestorePlan summary={restoreSummary(name, plan.checkpoint, Date.now())} />
      )}
      {plan && <Plan plan={plan} />}
      {isBusy ? <Loading what="the plan" /> : error && <Alert text={capitalize(error)} />}
    </ConfirmDialog>
  )
}
