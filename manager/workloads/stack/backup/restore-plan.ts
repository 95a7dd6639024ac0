// Describes what a stack's restore does to its data and services, for the user to confirm.
import { make } from '../../../../proto/codec.ts'
import {
  type CheckpointPlan,
  type RestoreStackResponse,
  type Service,
  type Stack,
  v1,
  type Volume,
} from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isDesired } from '../../../../services/task/task.ts'
import { homeNodeId } from '../../../data/volumes/restore/state.ts'
import { tasksUsing } from '../../../data/volumes/users.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { stackData } from '../../../data/checkpoints/coverage.ts'
import { containsProject } from '../../../../services/project/project-path.ts'
import { withNodeNames } from '../../../data/checkpoints/records.ts'
import { servicesOf } from '../../../revisions/stacks.ts'

/** @param isOfOtherStack whether the backup is another stack's */
export function describeRestore(
  tx: ReadTx,
  stack: Stack,
  volumes: readonly Volume[],
  facts: Pick<CheckpointPlan, 'takenAtMs' | 'setAsideId'>,
  isOfOtherStack: boolean,
): Pick<RestoreStackResponse, 'plan' | 'stoppedServices' | 'runningServices'> {
  const exclude = isOfOtherStack ? [] : (stack.backupSettings?.exclude ?? [])
  const data = stackData(tx, nameOf(stack), { exclude, isForBackup: true })
  const restored = new Set(volumes.map(nameOf))
  const covered = data.covered.filter(({ volume }) => restored.has(volume))
  const lacking = data.covered.filter(({ volume }) => !restored.has(volume)).map(({ name }) => name)
  const { ADDED_LATER, PROJECT } = v1.UncoveredData.Reason
  const kept = [...new Set(lacking)].map(name => ({
    name,
    reason: isOfOtherStack && containsProject(name) ? PROJECT : ADDED_LATER,
  }))
  const users = volumes.flatMap(each => tasksUsing(tx, nameOf(each), homeNodeId(each)))
  const stops = ({ id }: Service): boolean => users.some(({ serviceId }) => serviceId === id)
  const active = servicesOf(tx, nameOf(stack)).filter(({ id }) =>
    tx.tasksOfService(id).some(isDesired),
  )
  return {
    plan: make(v1.CheckpointPlan, {
      ...facts,
      action: v1.CheckpointPlan.Action.RESTORE,
      covered: withNodeNames(tx, covered),
      uncovered: [...kept, ...data.uncovered],
    }),
    stoppedServices: active.filter(stops).map(nameOf),
    runningServices: active.filter(each => !stops(each) && !each.spec?.schedule).map(nameOf),
  }
}
