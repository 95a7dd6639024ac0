import type { PutBundleRequest, PutBundleResponse } from '../../../proto/index.ts'
import { failedPrecondition, StatusError } from '../../../runtime/errors.ts'
import { requireValidIndex } from '../../../services/project/bundle-transfer.ts'
import { BUNDLE_LIMITS } from '../../../services/project/bundle.ts'
import { checkObjectName } from '../../../services/kinds/names.ts'
import type { BundleUploads } from '../../images/uploads.ts'
import type { ControlDeps } from '../deps.ts'

/** Stores part of a bundle on a node. Nothing is written to the cluster state. */
export async function putBundle(
  deps: ControlDeps,
  request: PutBundleRequest,
  uploads: BundleUploads,
): Promise<PutBundleResponse> {
  const { name, index, chunks } = request
  const { chunkBytes, chunks: maxChunks } = BUNDLE_LIMITS
  checkObjectName(name, 'stack')
  requireValidIndex(index)
  if (chunks.length > maxChunks || chunks.some(chunk => chunk.length > chunkBytes))
    throw new StatusError(
      'InvalidArgument',
      `project files are limited to ${maxChunks} chunks of ${chunkBytes} bytes`,
    )
  const { openStream } = deps
  if (!openStream) throw failedPrecondition('this manager cannot send project files to nodes')
  return uploads.put({ ...deps, openStream }, request)
}
