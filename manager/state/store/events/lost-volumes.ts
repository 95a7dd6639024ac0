import type { Service } from '../../../../proto/index.ts'
import { hasExplicitMount } from '../../../../services/model/kept-volumes.ts'
import { nameOf, nodeNameOf } from '../../../../services/model/object-names.ts'
import type { EventContext } from './causes.ts'

/** Describes each anonymous volume that a slot has had to replace with a new one. */
export function lostVolumes(
  before: Service,
  after: Service,
  facts: EventContext,
): readonly string[] {
  if (!before.keptVolumes || before.keptVolumes === after.keptVolumes) return []
  const current = new Map(after.keptVolumes?.slots.map(each => [each.slot || each.nodeId, each]))
  return before.keptVolumes.slots.flatMap(({ slot, nodeId, volumes, predatesRenewal }) => {
    const now = current.get(slot || nodeId)
    if (!now || (predatesRenewal && !now.predatesRenewal)) return []
    const fate = now.nodeId === nodeId ? 'is no longer available on' : 'was left on'
    return Object.entries(volumes)
      .filter(([at, name]) => now.volumes[at] !== name && !hasExplicitMount(after.spec?.task, at))
      .map(
        ([target, name]) =>
          `${nameOf(after)}.${slot || nodeId} started on ${nodeNameOf(facts, now.nodeId)} without the data in ${target}: anonymous volume ${name} ${fate} ${nodeNameOf(facts, nodeId)}`,
      )
      .toSorted()
  })
}
