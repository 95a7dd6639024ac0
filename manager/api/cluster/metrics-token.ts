// The token for the nodes' metrics ports. It is not a user's token, because a scraper sends it to
// every worker, and a worker must not gain access to the API.
import type { IssueMetricsTokenRequest, IssueMetricsTokenResponse } from '../../../proto/index.ts'
import { newSecret } from '../../access/credentials.ts'
import { rootsOf } from '../../nodes/ca/rotation.ts'
import { requireUpgraded } from '../../state/peer-release.ts'
import type { ControlDeps } from '../deps.ts'

const PREFIX = 'SKNMET-1-'

/** @throws StatusError FailedPrecondition if a manager would drop the token */
export function issueMetricsToken(
  { store, random }: ControlDeps,
  { rotate }: IssueMetricsTokenRequest,
): Promise<IssueMetricsTokenResponse> {
  const created = PREFIX + newSecret(random)
  return store.update(tx => {
    const managers = tx.list('node').filter(node => node.manager !== null)
    requireUpgraded(managers, 'the metrics token')
    const cluster = tx.cluster()
    const token = rotate || !cluster.metricsToken ? created : cluster.metricsToken
    if (token === created) tx.update('cluster', { ...cluster, metricsToken: token })
    return { token, rootPems: rootsOf(cluster) }
  })
}
