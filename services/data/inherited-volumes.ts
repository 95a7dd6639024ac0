// Passes a slot's anonymous volumes to its next task. This needs a codec, so it is separate from
// kept-volumes.ts, which the console loads.
import { make } from '../../proto/codec.ts'
import { type Service, type Task, v1 } from '../../proto/index.ts'
import { keptVolumesOf } from './kept-volumes.ts'

/** Gives a task its slot's volumes, unless its node neither has them nor is receiving them. */
export function withKeptVolumes(
  task: Task,
  service: Service | undefined,
  nodeId = task.nodeId,
): Task {
  if (!service?.keptVolumes) return task
  const kept = keptVolumesOf(service, task, task.spec)
  const isThere = task.awaitsMove !== '' || ['', kept?.nodeId].includes(nodeId)
  const inheritedVolumes = kept && isThere ? kept.volumes : {}
  const storage = make(v1.TaskStorage, { ...task.storage, keepsVolumes: true, inheritedVolumes })
  return { ...task, storage }
}
