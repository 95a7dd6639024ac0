// Collects the information that determines which image a new revision runs.
// @see docs/design/images.md
import type { ServiceSpec } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { shortName } from '../../../services/spec/image.ts'
import type { ResolvedImages } from '../../nodes/engines/image-id.ts'
import { recordBuild } from '../../nodes/engines/record-build.ts'
import { retainBuilds } from '../../nodes/engines/retain-image.ts'
import type { ControlDeps } from '../deps.ts'
import { ImageResolver } from './image-resolver.ts'
import type { DeployBuilds, ImageScope } from './image-request.ts'

export interface ImageResolution {
  readonly images: ResolvedImages
  /** Warnings by service name. */
  readonly warnings: ReadonlyMap<string, string>
  /** The new or built images that were found nowhere, by name, each with the reason, if any. */
  readonly missing: ReadonlyMap<string, string>
  /** Protects the resolved builds from the next build. Call it once the specs are stored. */
  readonly retain: () => Promise<void>
}

export const UNRESOLVED: ImageResolution = {
  images: new Map(),
  warnings: new Map(),
  missing: new Map(),
  retain: async () => undefined,
}

/**
 * Resolves the image names in the given specs. Errors from nodes or registries never cause this
 * function to fail.
 * @param isNamed whether the user specified the images, as opposed to changing something else
 */
export async function resolveImages(
  deps: ControlDeps,
  specs: readonly ServiceSpec[],
  scope: ImageScope,
  isNamed = true,
  deployBuilds: DeployBuilds = { ids: new Map(), declaredNames: new Map() },
): Promise<ImageResolution> {
  const { openStream, store } = deps
  // A node reports a storage driver only if its engine stores images.
  const hasEngines = store
    .view(tx => tx.list('node'))
    .some(({ description }) => description?.engine?.storageDriver)
  if (!openStream || !hasEngines) return UNRESOLVED
  const resolver = new ImageResolver({ ...deps, openStream }, { ...deployBuilds, scope, isNamed })
  const images = await Promise.all(
    specs.map(async spec => [specName(spec), await resolver.resolve(spec)] as const),
  )
  const { warnings, missing, builds, looseBuilds } = resolver.pinner
  const retain = async (): Promise<void> => {
    await retainBuilds({ ...deps, openStream }, [...builds.values()])
    // After a failure, the `content-copies` loop tries again.
    await Promise.allSettled(
      [...looseBuilds].map(([id, found]) =>
        recordBuild(store, each => store.update(each), id, found),
      ),
    )
  }
  return { images: new Map(images), warnings, missing, retain }
}

/**
 * A task would fetch a missing image by its name, which another stack's build can have.
 * @throws StatusError FailedPrecondition if the image of a `build:` section is missing
 */
export function requireBuiltImages(
  { missing }: ImageResolution,
  { ids, declaredNames, isDryRun }: DeployBuilds,
): void {
  for (const [name, reason] of missing)
    if (ids.has(shortName(name)) || (!isDryRun && declaredNames.has(shortName(name))))
      throw new StatusError(
        'FailedPrecondition',
        `image ${name} is not available${reason && `: ${reason}`}; deploy again with --build`,
      )
}
