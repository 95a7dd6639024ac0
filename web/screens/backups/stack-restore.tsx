// Restores all of a stack's data from one backup, after showing the plan of `skein stack restore`.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { toStatusError } from '../../../runtime/errors.ts'
import { backupRestoreSummary } from '../../../services/format/checkpoint.ts'
import { capitalize } from '../../../services/model/enum-names.ts'
import { control } from '../../live/call.ts'
import { usePlan } from '../../live/plan.ts'
import { useQuery } from '../../live/query.ts'
import { commandLine } from '../../model/command-line.ts'
import { ConfirmDialog } from '../../parts/action.tsx'
import { Alert } from '../../parts/alert.tsx'
import { CheckInput, useDraft } from '../../parts/inputs.tsx'
import { Loading } from '../../parts/loading.tsx'
import { RestorePlan } from '../../parts/restore-plan.tsx'
import { NodeChoice } from '../volumes/volume-actions.tsx'
import { isNodeLost } from '../volumes/volume-parts.tsx'
import { stackMembers } from './owner.ts'
import { SHORT_SNAPSHOT } from './results.tsx'
import { SnapshotChoice } from './snapshot-choice.tsx'

interface StackRestoreProps {
  readonly name: string
  /** The name of the destination to restore from. */
  readonly repository: string
  /** The backup to preselect, or '' for the latest. */
  readonly snapshot: string
  readonly close: () => void
  /** Shown above the inputs. */
  readonly children?: ComponentChildren
}

export function StackRestoreDialog(props: StackRestoreProps) {
  const { name, repository, close, children } = props
  const { form, fields } = useDraft({ snapshot: props.snapshot, node: '', force: false })
  const { snapshot, node, force } = form
  const [needsForce, setNeedsForce] = useState(false)
  const isLost = stackMembers(name, repository).some(({ volume }) => isNodeLost(volume))
  const source = { name, repository, node }
  const backups = useQuery(() => control.listStackBackups(source), [node])
  const { plan, error, isBusy, confirm } = usePlan(
    () =>
      control.restoreStack({ ...source, snapshot, force, dryRun: true }).catch(thrown => {
        if (toStatusError(thrown).reason === 'needs-force') setNeedsForce(true)
        throw thrown
      }),
    [snapshot, node, force],
  )
  // A newer backup may be made while the plan is shown.
  const id = plan?.backup?.id ?? snapshot
  const flags = {
    '--from': repository,
    '--snapshot': id.slice(0, SHORT_SNAPSHOT),
    '--node': node,
    '--force': force,
  }
  return (
    <ConfirmDialog
      label="Restore stack"
      title={`Restore stack ${name}`}
      command={commandLine('skein stack restore', flags, name)}
      isDangerous
      isIncomplete={!plan?.plan}
      close={close}
      run={async () => {
        await confirm(planToken =>
          control.restoreStack({ ...source, snapshot: id, force, planToken }),
        )
        return `${name}: restore started`
      }}
    >
      {children}
      <SnapshotChoice query={backups} {...fields.snapshot} />
      {isLost && (
        <NodeChoice label="Node for the lost data" automatic="Automatic" {...fields.node} />
      )}
      {(isLost || needsForce) && (
        <CheckInput
          label={isLost ? 'The lost node is powered off' : 'Restore anyway'}
          hint={
            isLost
              ? 'A node that appears to be down may still be writing to its volumes.'
              : 'Accepts the risk that the error describes.'
          }
          {...fields.force}
        />
      )}
      {plan?.plan && (
        <RestorePlan
          summary={backupRestoreSummary(name, plan, plan.plan, Date.now())}
          warnings={plan.warnings}
        />
      )}
      {isBusy ? <Loading what="the plan" /> : error && <Alert text={capitalize(error)} />}
    </ConfirmDialog>
  )
}
