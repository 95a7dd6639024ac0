import type { PutBundleRequest, PutBundleResponse, ServiceSpec } from '../../../proto/index.ts'
import { PROJECT_DATA_FORMAT } from '../../../proto/log-format.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { requireValidIndex } from '../../../services/model/bundle-transfer.ts'
import { BUNDLE_LIMITS, bundlesOf } from '../../../services/model/bundle.ts'
import { checkObjectName } from '../../../services/model/names.ts'
import { bundleContent, unavailableText } from '../../nodes/content/bundles.ts'
import { findHolders } from '../../nodes/content/content.ts'
import type { BundleUploads } from '../../nodes/content/uploads.ts'
import { requireFormat } from '../../state/store/log-format.ts'
import { partsOf } from '../../workloads/stack/labels.ts'
import type { ControlDeps } from '../deps.ts'
import { failedPrecondition } from '../sequence.ts'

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
  deps.store.view(tx => requireFormat(tx.cluster(), PROJECT_DATA_FORMAT, 'large project files'))
  const { openStream } = deps
  if (!openStream) throw failedPrecondition('this manager cannot send project files to nodes')
  return uploads.put({ ...deps, openStream }, request)
}

/**
 * Prevents running tasks from being replaced by tasks that could not start.
 * @throws StatusError FailedPrecondition if the specs introduce a bundle that no ready node has
 */
export async function requireBundles(
  deps: ControlDeps,
  stack: string,
  specs: readonly (ServiceSpec | null)[],
): Promise<void> {
  const { openStream } = deps
  const added = new Set(specs.flatMap(spec => bundlesOf(spec?.task?.container)))
  if (added.size === 0 || !openStream) return
  for (const { spec } of deps.store.view(tx => partsOf(tx, 'service', stack)))
    for (const hash of bundlesOf(spec?.task?.container)) added.delete(hash)
  for (const hash of added) {
    const content = bundleContent(stack, hash)
    const holders = await findHolders({ ...deps, openStream }, content, found => found.length > 0)
    if (holders.length === 0) throw failedPrecondition(unavailableText(content))
  }
}
