// Mistakes that are warnings in a manual deploy, but must stop a commit, which nobody watches.
import type { GitLink, Node, ServiceSpec } from '../../../proto/index.ts'
import { specName } from '../../../services/model/object-names.ts'
import { satisfies } from '../../../services/model/task-constraints.ts'
import { isLargeEnough } from '../../../services/resource/demand.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'
import { failedPrecondition } from '../sequence.ts'
import type { ImageResolution } from '../service/resolve-images.ts'

/**
 * Makes an attempt wait for its images, because a commit often arrives before CI has pushed them.
 * @throws StatusError FailedPrecondition if an image is missing
 */
export function requireImages(
  deps: ControlDeps,
  link: GitLink,
  { missing }: ImageResolution,
): void {
  if (missing.size === 0) return
  const reason = [...missing]
    .map(([image, error]) => `image ${image} is not available${error && `: ${error}`}`)
    .join('\n')
  deps.gitLinks?.()?.awaitImages(link.attempt?.credentialId ?? '', reason)
  throw failedPrecondition(reason)
}

/** @throws StatusError FailedPrecondition if a service that has a suitable node would have none */
export function requireSuitableNodes(tx: ReadTx, specs: readonly ServiceSpec[]): void {
  const nodes = tx.list('node')
  const suits =
    ({ task }: ServiceSpec) =>
    (node: Node): boolean =>
      satisfies(task?.placement?.constraints ?? [], node) && isLargeEnough(node, task)
  for (const spec of specs) {
    const before = tx.byName('service', specName(spec))[0]?.spec
    if (before && nodes.some(suits(before)) && !nodes.some(suits(spec)))
      throw failedPrecondition(
        `service ${specName(spec)}: no node satisfies the new placement constraints and reservations; correct them, or add such a node and sync the link`,
      )
  }
}
