// How nodes name, list and exchange bundles. A bundle is sent as records (runtime/records.ts): its
// index, followed by any of its chunks.
import { StatusError } from '../../runtime/errors.ts'
import { BUNDLE_LIMITS } from './bundle.ts'

/** Followed by nothing or a stack name for a listing, or by a key. */
export const BUNDLES_ROUTE = '/_skein/bundles/'
/** How long a bundle is kept after it was last uploaded, read or needed. */
export const BUNDLE_GRACE_MS = 3_600_000

const HASH_BYTES = 32
const KEY = /^(\w[\w.-]{0,254})\/([0-9a-f]{64})$/

export interface ListedBundle {
  readonly key: string
  readonly isComplete: boolean
}

export const bundleKey = (stack: string, hash: string): string => `${stack}/${hash}`

/** @throws StatusError InvalidArgument unless both parts are safe to use in a path */
export function parseBundleKey(key: string): { readonly stack: string; readonly hash: string } {
  const [, stack, hash] = KEY.exec(key) ?? []
  if (stack && hash) return { stack, hash }
  const message = `${JSON.stringify(key.slice(0, 200))} is not a valid reference to project files`
  throw new StatusError('InvalidArgument', message)
}

/** @throws StatusError InvalidArgument */
export function requireValidIndex({ length }: Uint8Array): void {
  const count = length / HASH_BYTES
  if (Number.isInteger(count) && count > 0 && count <= BUNDLE_LIMITS.chunks) return
  const message = `the index of project files must list 1 to ${BUNDLE_LIMITS.chunks} hashes`
  throw new StatusError('InvalidArgument', message)
}

export function chunkHashes(index: Uint8Array): readonly string[] {
  return Buffer.from(index).toString('hex').match(/.{64}/g) ?? []
}
