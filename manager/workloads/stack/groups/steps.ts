// Shows a stack's groups in its plan.
import { make } from '../../../../proto/codec.ts'
import { StackChange, type StackStep, v1 } from '../../../../proto/index.ts'
import { namesText, pluralize } from '../../../../services/format/counted.ts'
import { groupsOf } from '../../../../services/group/group.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { desiredReplicas } from '../../../../services/service/service.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { partsOf } from '../model/labels.ts'

export function groupSteps(tx: ReadTx, stack: string): readonly StackStep[] {
  const declared = partsOf(tx, 'service', stack).filter(({ retiring }) => !retiring)
  return groupsOf(declared, tx.list('volume')).map(({ name, services, maxUnavailable }) => {
    const members = services
      .map(({ spec, scaling }) => (spec && desiredReplicas(spec, scaling)) ?? 0)
      .reduce((sum, replicas) => sum + replicas, 0)
    const names = namesText(services.map(nameOf))
    const location = `${pluralize(members, 'member')} in ${names}; changes stop ${maxUnavailable} at a time`
    return make(v1.StackStep, { kind: 'group', change: StackChange.KEEP, name, location })
  })
}
