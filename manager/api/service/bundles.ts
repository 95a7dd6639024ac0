import type { ServiceSpec } from '../../../proto/index.ts'
import { failedPrecondition } from '../../../runtime/errors.ts'
import { bundlesOf } from '../../../services/project/bundle.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { bundleContent, unavailableText } from '../../images/bundles.ts'
import { findHolders } from '../../images/content.ts'
import { ownerOf } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'

/**
 * Prevents running tasks from being replaced by tasks that could not start.
 * @param dryRun whether the bundles may not have been uploaded yet
 * @throws StatusError FailedPrecondition if a service gets a bundle that no ready node has
 */
export async function requireBundles(
  deps: ControlDeps,
  stack: string,
  specs: readonly ServiceSpec[],
  dryRun = false,
): Promise<void> {
  const { openStream } = deps
  if (dryRun || !openStream) return
  const added = deps.store.view(tx => specs.flatMap(spec => addedBundles(tx, stack, spec)))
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
  return bundlesOf(spec.task?.container).filter(hash => !mounted.includes(hash))
}
