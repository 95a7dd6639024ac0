import type { ServiceSpec } from '../../../proto/index.ts'
import { bundlesOf } from '../../../services/model/bundle.ts'
import { nodeName, specName } from '../../../services/model/object-names.ts'
import { bundleContent, storesBundles, unavailableText } from '../../nodes/content/bundles.ts'
import { findHolders } from '../../nodes/content/content.ts'
import { isLive } from '../../nodes/dispatcher/assignments.ts'
import { nodesWithEngine } from '../../nodes/engines/engine-query.ts'
import { ownerOf } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import { failedPrecondition } from '../sequence.ts'

/**
 * Prevents running tasks from being replaced by tasks that could not start.
 * @param dryRun whether the bundles may not have been uploaded yet
 * @throws StatusError FailedPrecondition if a service gets a bundle that no ready node has, or that
 * the node of one of its tasks cannot mount
 */
export async function requireBundles(
  deps: ControlDeps,
  stack: string,
  specs: readonly ServiceSpec[],
  dryRun = false,
): Promise<void> {
  const { openStream } = deps
  const added = deps.store.view(tx => specs.flatMap(spec => addedBundles(tx, stack, spec)))
  if (dryRun || !openStream) return
  for (const hash of new Set(added)) {
    const content = bundleContent(stack, hash)
    const holders = await findHolders({ ...deps, openStream }, content, found => found.length > 0)
    if (holders.length === 0) throw failedPrecondition(unavailableText(content))
  }
}

function addedBundles(tx: ReadTx, stack: string, spec: ServiceSpec): readonly string[] {
  const name = specName(spec)
  const service = tx.byName('service', name).find(each => ownerOf(tx, 'service', each) === stack)
  const mounted = bundlesOf(service?.spec?.task?.container)
  const added = bundlesOf(spec.task?.container).filter(hash => !mounted.includes(hash))
  if (!service || added.length === 0) return added
  const nodeIds = new Set(
    tx
      .tasksOfService(service.id)
      .filter(isLive)
      .map(({ nodeId }) => nodeId),
  )
  const outdated = nodesWithEngine(tx).find(node => nodeIds.has(node.id) && !storesBundles(node))
  if (!outdated) return added
  throw failedPrecondition(
    `service ${name} runs on node ${nodeName(outdated)}, whose version of Skein cannot mount large project files; upgrade the node, or set "kind: data" for the path in x-skein.paths`,
  )
}
