import { useEffect } from 'preact/hooks'
import type { ListCheckpointsResponse } from '../../proto/index.ts'
import { isBusy } from '../../services/data/checkpoint.ts'
import { control } from './call.ts'
import { type QueryState, useQuery } from './query.ts'

const BUSY_MS = 1_000
const IDLE_MS = 10_000

/**
 * Polls a stack's checkpoints. There is no data if the stack has no revisions, or is ''.
 * @param at a value whose change triggers a refetch
 */
export function useCheckpoints(
  name: string,
  at: unknown,
): QueryState<ListCheckpointsResponse | undefined> {
  const query = useQuery(
    async () => (name ? control.listCheckpoints({ name }) : undefined),
    [name, at],
  )
  const pauseMs = query.data?.checkpoints.some(isBusy) ? BUSY_MS : IDLE_MS
  useEffect(() => {
    const refresh = (): void => {
      if (name && document.visibilityState === 'visible') query.run()
    }
    const timer = setInterval(refresh, pauseMs)
    return () => clearInterval(timer)
  }, [name, pauseMs])
  return query
}
