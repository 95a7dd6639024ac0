import { ObjectController } from '../../controller/controller.ts'
import type { LoopDeps, LeaderLoop } from '../../controller/loop.ts'
import { advanceRotation } from './rotation.ts'
import { newTokenSecret } from './token.ts'

const DEBOUNCE_MS = 20

/** Advances a root CA rotation to its next step once all nodes have confirmed the current step. */
export function rootRotation(deps: LoopDeps): LeaderLoop {
  const { log, random } = deps
  return new ObjectController(deps, {
    name: 'root rotation',
    debounceMs: DEBOUNCE_MS,
    kind: 'cluster',
    select: ({ rootCa }) => Boolean(rootCa?.nextCertificatePem),
    decide(tx, cluster) {
      const secrets = { worker: newTokenSecret(random), manager: newTokenSecret(random) }
      const rootCa = advanceRotation(cluster, tx.list('node'), secrets)
      if (!rootCa) return {}
      const tokenGeneration = cluster.tokenGeneration + (rootCa.issueNext ? 0 : 2)
      tx.update('cluster', { ...cluster, rootCa, tokenGeneration })
      return { committed: () => log.info('root CA rotation advanced', { done: !rootCa.issueNext }) }
    },
  })
}
