import { type ServiceSpec, UpdateOrder } from '../../../proto/index.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { writtenVolumes } from '../../../services/task/shutdown.ts'
import { replacesTasks } from '../../../services/spec/diff.ts'
import { sharesAllMounts, sharesData } from '../../../services/data/shared-data.ts'

/** Describes what a new spec does to the tasks of a service. */
export function serviceEffect(before: ServiceSpec | undefined, after: ServiceSpec): string {
  if (!before)
    return after.replicated
      ? `Starts ${pluralize(after.replicated.replicas, 'task')}.`
      : 'Starts one task on every eligible node.'
  if (!replacesTasks(before, after)) return 'No tasks are replaced.'
  if (after.replicatedJob || after.globalJob)
    return 'The job uses these settings for its next tasks.'
  const task = after.task && { ...after.task, placement: before.task?.placement ?? null }
  if (!replacesTasks(before, { ...after, task }))
    return 'Only tasks on nodes that do not meet the constraints are replaced.'
  const { parallelism = 1, order } = after.update ?? {}
  const pace = parallelism === 0 ? 'at the same time' : `${parallelism} at a time`
  const mayShareData =
    writtenVolumes({ spec: after.task }).length === 0 ||
    (sharesData(before) && sharesAllMounts(after.task))
  const first =
    order === UpdateOrder.START_FIRST && mayShareData
      ? 'Each new task starts before the old one stops.'
      : 'Each task stops before its replacement starts.'
  return `All tasks are replaced, ${pace}. ${first}`
}
