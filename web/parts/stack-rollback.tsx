// Rolls a stack back, with its data if it has a checkpoint.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import type { Checkpoint, DeployStackResponse } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { restoreSummary } from '../../services/format/checkpoint.ts'
import { planWarnings, stepSummary } from '../../services/format/plan.ts'
import { shortCheckpointId } from '../../services/model/checkpoint.ts'
import { capitalize } from '../../services/model/enum-names.ts'
import { isChange } from '../../services/model/stack-steps.ts'
import { control } from '../live/call.ts'
import { useQuery } from '../live/query.ts'
import { ConfirmDialog } from './action.tsx'
import { Alert } from './alert.tsx'
import { Button } from './button.tsx'
import { Changes } from './changes.tsx'
import { Loading } from './loading.tsx'

interface StackRollbackProps {
  readonly label: string
  readonly name: string
  readonly checkpoint: Checkpoint
  /** If set, the user may also roll back only the code, which these elements describe. */
  readonly withoutData?: ComponentChildren
  /** Whether the checkpoint is from before a release that has failed. */
  readonly isAdvised?: boolean
}

export function StackRollback(props: StackRollbackProps) {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <Button onClick={() => setOpen(true)}>{props.label}</Button>
      {isOpen && <RollbackDialog {...props} close={() => setOpen(false)} />}
    </>
  )
}

function RollbackDialog(props: StackRollbackProps & { readonly close: () => void }) {
  const { label, name, checkpoint, withoutData, isAdvised = false, close } = props
  const { id: checkpointId, revision } = checkpoint
  const [withData, setWithData] = useState(isAdvised || !withoutData)
  const request = { name, withData: true, checkpointId }
  const preview = useQuery(
    async () => (withData ? control.rollBackStack({ ...request, dryRun: true }) : undefined),
    [withData, checkpointId],
  )
  // A 0.5 leader returns no such plan, and would roll back only the code.
  const planned = preview.error === '' && preview.data?.checkpoint ? preview.data : undefined
  const choice = withData ? `--checkpoint ${shortCheckpointId(checkpointId)}` : `--to ${revision}`
  return (
    <ConfirmDialog
      label={label}
      verb={withData ? 'Roll back with data' : 'Roll back'}
      title={`Roll back ${name}${revision ? ` to revision ${revision}` : ''}`}
      command={`skein stack rollback ${choice} ${shellQuote(name)}`}
      isDangerous={withData}
      isIncomplete={withData && !planned}
      close={close}
      run={async () => {
        await control.rollBackStack(withData ? request : { name, revision })
        // The stack's page follows the rollback.
        location.hash = `/stacks/${name}`
        return `${name}: rolling back${withData ? ' with data' : ` to revision ${revision}`}`
      }}
    >
      {withoutData && (
        <label class="check">
          <input type="checkbox" checked={withData} onChange={() => setWithData(!withData)} />
          With data, from checkpoint {shortCheckpointId(checkpointId)}
        </label>
      )}
      {!withData && withoutData}
      {withData && planned && <RestorePlan name={name} response={planned} />}
      {withData && preview.isBusy && <Loading what="the plan" />}
      {withData && preview.error !== '' && <Alert text={capitalize(preview.error)} />}
    </ConfirmDialog>
  )
}

function RestorePlan({
  name,
  response,
}: {
  readonly name: string
  readonly response: DeployStackResponse
}) {
  if (!response.checkpoint) return null
  const { restores, discards, discarded, notes } = restoreSummary(
    name,
    response.checkpoint,
    Date.now(),
  )
  const changes = response.steps.filter(isChange).flatMap(step => {
    const lines = step.details.length === 0 ? [stepSummary(step)] : step.details
    return lines.map(line => `${step.kind} ${step.name}: ${line.replace(/^task\.container\./, '')}`)
  })
  return (
    <>
      <p>{restores}</p>
      <Changes changes={changes} />
      <div class="notice wait">
        <p>{discards}</p>
        <ul aria-label="Discarded writes">
          {discarded.map(text => (
            <li key={text}>{text}</li>
          ))}
        </ul>
      </div>
      {[...notes, ...planWarnings(response).caused].map(text => (
        <p key={text}>{text}</p>
      ))}
    </>
  )
}
