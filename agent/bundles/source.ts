import { StatusError, ignoreCodes, messageOf } from '../../runtime/errors.ts'
import { bundleKey, chunkHashes } from '../../services/project/bundle-transfer.ts'
import type { BundleSource } from '../../services/project/bundle.ts'
import type { BundleStore } from './store.ts'

const RETRY_MS = 5_000

/**
 * Reads bundles from the node's store, and downloads those that are missing or damaged. A failed
 * download has the reason `content-unavailable`, which makes the task wait instead of failing.
 */
export function bundleSource(
  store: BundleStore,
  download: (key: string, signal: AbortSignal) => AsyncIterable<Uint8Array>,
): BundleSource {
  const fetch = async (key: string, signal: AbortSignal): Promise<void> => {
    try {
      const missing = await store.add(key, download(key, signal))
      if (missing.length > 0) throw new StatusError('DataLoss', 'the copy is incomplete')
    } catch (cause) {
      const message = `cannot fetch project files: ${messageOf(cause)}`
      throw new StatusError('Unavailable', message, {
        cause,
        reason: 'content-unavailable',
        retryInMs: RETRY_MS,
      })
    }
  }
  return {
    async *read(stack, hash, signal) {
      const key = bundleKey(stack, hash)
      if (!(await store.has(key))) await fetch(key, signal)
      for (const chunkHash of chunkHashes(await store.index(key))) {
        signal.throwIfAborted()
        const chunk = await store.chunk(key, chunkHash).catch(ignoreCodes('DataLoss'))
        if (!chunk) await fetch(key, signal)
        yield chunk ?? (await store.chunk(key, chunkHash))
      }
    },
  }
}
