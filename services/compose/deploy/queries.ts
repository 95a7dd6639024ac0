import { make } from '../../../proto/codec.ts'
import type { CallsOf } from '../../../proto/handlers.ts'
import { v1 } from '../../../proto/index.ts'
import type { ClusterObjects } from '../existing-names.ts'
import type { DeployClient } from '../request/locate.ts'
import { STACK_LABEL } from '../stack.ts'

/**
 * All that a plan reads from the cluster. No query writes, so a process that parses untrusted files
 * may be given these instead of the control API.
 */
export interface PlanQueries {
  /** Returns the services of these stacks, and the names and labels of all volumes. */
  readonly objects: (stacks: readonly string[]) => Promise<ClusterObjects>
  readonly locatePaths: DeployClient['locatePaths']
  readonly planPromotion: CallsOf<'Control'>['planPromotion']
}

/** The results omit what a plan does not need, because they may be copied to another process. */
export function planQueries(control: CallsOf<'Control'>): PlanQueries {
  return {
    async objects(stacks) {
      const [{ services }, { volumes }] = await Promise.all([
        control.listServices({}),
        control.listVolumes({}),
      ])
      return {
        services: services.filter(({ spec }) =>
          stacks.includes(spec?.annotations?.labels[STACK_LABEL] ?? ''),
        ),
        volumes: volumes.map(({ spec }) =>
          make(v1.Volume, { spec: { annotations: spec?.annotations ?? null } }),
        ),
      }
    },
    locatePaths: request => control.locatePaths(request),
    planPromotion: request => control.planPromotion(request),
  }
}
