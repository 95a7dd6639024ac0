// Shows a plan, and carries it out only if the managers find that it still holds.
import type { Inputs } from 'preact/hooks'
import { toStatusError } from '../../runtime/errors.ts'
import { type QueryState, useQuery } from './query.ts'

export const STALE_PLAN =
  'The plan has changed since it was shown, so nothing was done. Review the new plan, and confirm it again.'

export const isStalePlan = (thrown: unknown): boolean =>
  toStatusError(thrown).reason === 'stale-plan'

export interface PlanState<T> extends QueryState<T> {
  /** The plan to confirm. Undefined while it loads, and if it has failed. */
  readonly plan: T | undefined
  /** Sends the request with the plan's token. If that is stale, loads the new plan and rejects. */
  readonly confirm: <R>(send: (planToken: string) => Promise<R>) => Promise<R>
}

/** Loads a plan when the component mounts and whenever `inputs` change. */
export function usePlan<T extends { readonly planToken?: string | undefined }>(
  load: () => Promise<T>,
  inputs: Inputs,
): PlanState<T> {
  const query = useQuery(load, inputs)
  const plan = query.isBusy || query.error !== '' ? undefined : query.data
  const confirm: PlanState<T>['confirm'] = send =>
    send(plan?.planToken ?? '').catch((thrown: unknown) => {
      if (!isStalePlan(thrown)) throw thrown
      query.run()
      throw toStatusError(thrown).withMessage(STALE_PLAN)
    })
  return { ...query, plan, confirm }
}
