// A role cannot build an image name that another stack uses (images.ts), so such a use would block
// every later commit of the Git link that builds it.
// @see docs/design/git.md#image-names
import type { TaskSpec } from '../../proto/index.ts'
import { objectError } from '../../runtime/errors.ts'
import { stacksOfImage } from '../../services/docker/images/stack-names.ts'
import { mountedImageSpecs } from '../../services/docker/images/version.ts'
import { builtImagesOf } from '../../services/image/built-images.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { retainedSpecs } from '../../services/release/working-revision.ts'
import { shortName } from '../../services/spec/image.ts'
import type { ReferringWorkload } from '../state/name-binding.ts'
import { storedOwner } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import { type Principal, permissionsOf } from './principal.ts'

/** @throws StatusError FailedPrecondition if the workload begins to use another link's build */
export function requireNoLinkImage(
  tx: ReadTx,
  user: Principal | undefined,
  stored: ReferringWorkload | undefined,
  requested: ReferringWorkload,
  what: string,
): void {
  if (stored?.spec === requested.spec) return
  const specs = stored && 'previousSpec' in stored ? retainedSpecs(stored) : [stored?.spec]
  const kept = specs.flatMap(spec => imageNamesOf(spec?.task))
  // The stack's own users may run its image by hand, and `skein run` only repeats a service's use.
  const isService = 'previousSpec' in requested
  if (isService && requested.oneOff) return
  for (const name of imageNamesOf(requested.spec?.task).filter(each => !kept.includes(each)))
    for (const link of stacksOfImage(name).flatMap(stack => tx.byName('link', stack))) {
      const stack = nameOf(link)
      if (!isService && (user?.rights.allows('deploy', stack) ?? true)) continue
      const rights = permissionsOf(tx, link.spec?.roles ?? [])
      if (rights.allowsAllStacks('images') || rights.allows('deploy', storedOwner(requested)))
        continue
      if (runsBuild(tx, stack, name))
        throw objectError(
          'FailedPrecondition',
          what,
          `image ${name} is built by the Git link of stack ${stack}, and using it here would block that link's next build; build your own image, with "FROM ${name}"`,
        )
    }
}

/** Returns the short names of the images that a task runs or mounts. */
export function imageNamesOf(task: TaskSpec | null | undefined): readonly string[] {
  if (!task?.container) return []
  return [task.container, ...mountedImageSpecs(task.container)].map(({ image }) => shortName(image))
}

function runsBuild(tx: ReadTx, stack: string, name: string): boolean {
  return tx
    .list('service')
    .filter(service => storedOwner(service) === stack)
    .flatMap(service => builtImagesOf(service.spec?.task?.container, service))
    .some(image => shortName(image.name) === name)
}
