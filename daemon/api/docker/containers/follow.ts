import type { GetContainerResponse } from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'

/**
 * Maximum duration of one long poll, so that `judge` is also called periodically when nothing
 * changes.
 */
const WAIT_MS = 1_000
/** Polling interval to use if the manager cannot wait for a change. */
const PAUSE_MS = 40

/**
 * Calls `judge` with a container's state, first immediately and then after each change, until
 * `judge` returns a result.
 * @returns undefined if `limitMs` elapses or the client disconnects
 * @throws any error from `judge`, or StatusError NotFound if the container is removed
 */
export async function follow<T>(
  { control, clock }: Backend,
  { signal }: Pick<DockerApiCall, 'signal'>,
  id: string,
  limitMs: number,
  judge: (found: GetContainerResponse) => T | undefined,
): Promise<T | undefined> {
  const deadlineMs = clock.monotonic() + limitMs
  let seen = ''
  for (;;) {
    const leftMs = deadlineMs - clock.monotonic()
    if (leftMs <= 0 || signal.aborted) return undefined
    const found = await control.getContainer({ id, seen, waitMs: Math.min(WAIT_MS, leftMs) })
    const result = judge(found)
    if (result !== undefined) return result
    seen = found.mark
    if (seen === '') await sleep(clock, PAUSE_MS, signal).catch(() => undefined)
  }
}
