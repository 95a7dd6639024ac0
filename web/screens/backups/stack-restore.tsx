// Restores all of a stack's data from one backup, or restores that into another stack, after
// showing the plan of `skein stack restore`.
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { toStatusError } from '../../../runtime/errors.ts'
import { requirePlannedSource } from '../../../services/backup/restore-source.ts'
import { backupRestoreSummary } from '../../../services/format/checkpoint.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { isSealedCopy } from '../../live/copies.ts'
import { may } from '../../live/permissions.ts'
import { usePlan } from '../../live/plan.ts'
import { useQuery } from '../../live/query.ts'
import { named, tables } from '../../live/store.ts'
import { commandLine } from '../../model/command-line.ts'
import { stackOf } from '../../model/rights.ts'
import { ConfirmDialog } from '../../parts/action.tsx'
import { Alert } from '../../parts/alert.tsx'
import { CheckInput, SelectInput, useDraft } from '../../parts/inputs.tsx'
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
  const { form, fields } = useDraft({ snapshot: props.snapshot, into: '', node: '', force: false })
  const { snapshot, into, node, force } = form
  const [needsForce, setNeedsForce] = useState(false)
  const target = into || name
  const isLost =
    stackMembers(name, repository).some(({ volume }) => isNodeLost(volume)) ||
    named('volume').some(volume => stackOf(volume) === into && isNodeLost(volume))
  const source = { name, repository, node }
  const request = { ...source, name: target, ...(into && { source: name }), force }
  const others = otherStacks(name, into)
  const backups = useQuery(() => control.listStackBackups(source), [node])
  const { plan, error, isBusy, confirm } = usePlan(async () => {
    const planned = await control
      .restoreStack({ ...request, snapshot, dryRun: true })
      .catch(thrown => {
        if (toStatusError(thrown).reason === 'needs-force') setNeedsForce(true)
        throw thrown
      })
    requirePlannedSource(request.source, planned)
    return planned
  }, [snapshot, into, node, force])
  // A newer backup may be made while the plan is shown.
  const id = plan?.backup?.id ?? snapshot
  const flags = {
    '--into': into,
    '--from': repository,
    '--snapshot': id.slice(0, SHORT_SNAPSHOT),
    '--node': node,
    '--force': force,
  }
  return (
    <ConfirmDialog
      label="Restore stack"
      title={into ? `Restore stack ${name} into ${into}` : `Restore stack ${name}`}
      command={commandLine('skein stack restore', flags, name)}
      isDangerous
      isIncomplete={!plan?.plan}
      close={close}
      run={async () => {
        await confirm(planToken => control.restoreStack({ ...request, snapshot: id, planToken }))
        return `${target}: restore started`
      }}
    >
      {children}
      <SnapshotChoice query={backups} {...fields.snapshot} />
      {others.length > 0 && (
        <SelectInput
          label="Restore into"
          hint="Another stack gets this data, and keeps its own code and configuration."
          options={[
            ['', `This stack (${name})`],
            ...others.map(
              each => [each, `Stack ${each}${isSealedCopy(each) ? ' (sealed copy)' : ''}`] as const,
            ),
          ]}
          {...fields.into}
        />
      )}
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
          summary={backupRestoreSummary(target, plan, plan.plan, Date.now())}
          warnings={plan.warnings}
        />
      )}
      {isBusy ? <Loading what="the plan" /> : error && <Alert text={capitalize(error)} />}
    </ConfirmDialog>
  )
}

/** @param chosen stays listed even if its stack is removed, because the request still contains it */
function otherStacks(name: string, chosen: string): readonly string[] {
  const stacks = [...tables.stack.value.values()]
    .filter(({ removing, clone }) => !removing && !clone?.preparation)
    .map(nameOf)
    .filter(each => each !== name && may('deploy', each))
  return [...new Set([...stacks, chosen])].filter(Boolean).toSorted()
}
