// A bundle is a tar archive of one project path, split into chunks. Its index lists the SHA-256 of
// each chunk in order, and the SHA-256 of the index identifies the bundle.
import { createHash } from 'node:crypto'
import type { ContainerSpec } from '../../proto/index.ts'

export const BUNDLE_LIMITS = {
  /** The total size of the files, without the archive's headers. */
  bytes: 2 ** 30,
  entries: 250_000,
  chunkBytes: 2 ** 20,
  chunks: 16_384,
} as const

export interface Bundle {
  readonly index: Uint8Array
  chunk(position: number): Promise<Uint8Array>
}

export interface BundleSource {
  /** Yields the verified archive. A bundle that is not on this node is fetched first. */
  read(stack: string, hash: string, signal: AbortSignal): AsyncIterable<Uint8Array>
}

export function bundleHash(index: Uint8Array): string {
  return createHash('sha256').update(index).digest('hex')
}

/** Returns the hashes of the bundles that a container mounts. */
export function bundlesOf(container: ContainerSpec | null | undefined): string[] {
  const hashes = (container?.mounts ?? []).map(mount => mount.bundle)
  return [...new Set(hashes)].filter(hash => hash !== '')
}
