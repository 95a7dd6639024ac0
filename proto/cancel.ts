/** More than the promise steps that grpc-js needs to prepare the metadata of a call. */
const PREPARATION_STEPS = 10

/**
 * Cancels a client's call, also one that was only just created. grpc-js prepares a call's metadata
 * asynchronously, and then sends the call without checking whether it was cancelled meanwhile. The
 * server would keep that stream open forever, so the cancellation is repeated after those steps.
 */
export function cancelCall(call: { cancel(): void }): void {
  call.cancel()
  let steps = PREPARATION_STEPS
  const next = (): void => {
    if (steps-- > 0) queueMicrotask(next)
    else call.cancel()
  }
  next()
}
