// Checks the end of a broken update: the earlier revision serves, unless the data forbids that.
import { TaskState } from '../../../proto/index.ts'
import type { CaseStage } from '../causes.ts'
import { type ReportViolation, slotOf } from './facts.ts'

export function checkFallback({ cluster, shape, fault }: CaseStage, report: ReportViolation): void {
  const { spec } = cluster.service('app')
  if (spec?.mode !== 'replicated' && spec?.mode !== 'global') return
  const own = cluster.containers().filter(({ task }) => task.serviceName === 'app')
  const sound = cluster
    .processes()
    .filter(
      each => own.includes(each) && each.fault === 'sound' && each.state === TaskState.RUNNING,
    )
  const serving = new Set(sound.map(({ task }) => slotOf(task)))
  const hasData = shape.keepsVolumes || shape.mounts?.some(({ readOnly }) => !readOnly)
  const isMigrated = hasData && !shape.sharesData
  if (isMigrated && !shape.rollsBack && (fault === 'crashes' || fault === 'never-healthy')) {
    // A task that has created its own anonymous volume had no earlier data to change.
    const ran = own
      .filter(each => each.fault === fault && each.state === TaskState.FAILED)
      .filter(({ volume, task }) => volume !== task.id)
    const returned = ran.map(({ task }) => slotOf(task)).find(slot => serving.has(slot))
    if (returned) report('old-code-on-new-data', `${returned} runs the earlier image again`)
    return
  }
  const nodes = cluster.agents.filter(({ isLost }) => !isLost).length
  const replicas = spec.mode === 'global' ? nodes : spec.replicated.replicas
  const wanted = Math.min(replicas, (shape.maxPerNode ?? Infinity) * nodes)
  if (serving.size < wanted) report('no-fallback', `${serving.size} of ${wanted} slots serve`)
}
