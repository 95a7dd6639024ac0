// Adds a step for each volume that the stack begins to use, unless its backups have added one.
import { StackChange } from '../../../../proto/index.ts'
import { serviceVolumes } from '../../../../services/data/selections.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { StackComparison } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'

export function addVolumeSteps(
  tx: ReadTx,
  { declared, stored, specs }: StackComparison,
  plan: StackPlanBuilder,
): void {
  const had = new Set(stored.flatMap(({ spec }) => serviceVolumes(spec)))
  const has = new Set(specs.flatMap(serviceVolumes))
  for (const { volume } of declared.volumes) {
    const subject = { kind: 'volume', name: specName(volume.spec) }
    if (had.has(subject.name) || !has.has(subject.name) || plan.step(subject)) continue
    const exists = tx.byName('volume', subject.name).length > 0
    plan.add({ ...subject, change: exists ? StackChange.KEEP : StackChange.ADD })
  }
}
