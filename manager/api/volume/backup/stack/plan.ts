// Describes what a stack's restore does to its data and services, for the user to confirm.
import { make } from '../../../../../proto/codec.ts'
import {
  type CheckpointPlan,
  type RestoreStackResponse,
  type Service,
  type Stack,
  v1,
  type Volume,
} from '../../../../../proto/index.ts'
import { nameOf } from '../../../../../services/model/object-names.ts'
import { isDesired } from '../../../../../services/model/task.ts'
import { homeNodeId } from '../../../../data/volumes/restore/state.ts'
import { tasksUsing } from '../../../../data/volumes/users.ts'
import type { ReadTx } from '../../../../state/store/types.ts'
import { stackData } from '../../../../workloads/checkpoints/coverage.ts'
import { withNodeNames } from '../../../../workloads/checkpoints/records.ts'
import { servicesOf } from '../../../../workloads/revisions/stacks.ts'

export function describeRestore(
  tx: ReadTx,
  stack: Stack,
  volumes: readonly Volume[],
  facts: Pick<CheckpointPlan, 'takenAtMs' | 'setAsideId'>,
): Pick<RestoreStackResponse, 'plan' | 'stoppedServices' | 'runningServices'> {
  const exclude = stack.backupSettings?.exclude ?? []
  const data = stackData(tx, nameOf(stack), { exclude, isForBackup: true })
  const restored = new Set(volumes.map(nameOf))
  const covered = data.covered.filter(({ volume }) => restored.has(volume))
  const lacking = data.covered.filter(({ volume }) => !restored.has(volume)).map(({ name }) => name)
  const reason = v1.UncoveredData.Reason.ADDED_LATER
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
      uncovered: [...[...new Set(lacking)].map(name => ({ name, reason })), ...data.uncovered],
    }),
    stoppedServices: active.filter(stops).map(nameOf),
    runningServices: active.filter(each => !stops(each)).map(nameOf),
  }
}
