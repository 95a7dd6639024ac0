import type { StatusError } from './errors.ts'

/**
 * Calls `listener` when the signal aborts, or immediately if it has aborted already; a plain
 * addEventListener() would then never fire. Returns a function that removes the listener.
 */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  if (signal.aborted) listener()
  else signal.addEventListener('abort', listener, { once: true })
  return () => signal.removeEventListener('abort', listener)
}

/**
 * Waits for `work`, or rejects when the signal aborts first; the work itself continues. Use this
 * instead of Promise.race() with a long-lived promise, which retains the result of every race.
 */
export function abortable<T>(
  work: Promise<T>,
  signal: AbortSignal,
  error: () => StatusError,
): Promise<T> {
  return new Promise((resolve, reject) => {
    const remove = onAbort(signal, () => reject(error()))
    work.then(resolve, reject).finally(remove)
  })
}
