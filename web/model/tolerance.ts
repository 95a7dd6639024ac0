import type { GetManagerStatusResponse } from '../../proto/index.ts'
import { isHealthyManager, NO_ETCD_ACCESS, tolerance } from '../../services/node/quorum.ts'
import { count } from './text.ts'

/** Describes how many manager failures the cluster tolerates. */
export function toleranceLine({ managers, oneSuffices }: GetManagerStatusResponse): string {
  const voters = managers.filter(({ learner }) => !learner)
  const healthy = voters.filter(isHealthyManager).length
  const { spare } = tolerance(voters.length, healthy, oneSuffices)
  if (spare < 0 && oneSuffices) return NO_ETCD_ACCESS
  if (spare < 0)
    return 'The cluster has lost quorum. No changes are possible until a majority of managers is available.'
  const more =
    voters.length === 1
      ? ` Use ${oneSuffices ? 'two' : 'three'} managers to tolerate one failure.`
      : ''
  return spare === 0
    ? `The cluster cannot tolerate the loss of a manager.${more}`
    : `The cluster tolerates the loss of ${count(spare, 'manager')}.`
}
