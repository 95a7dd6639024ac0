// What a request says about its images, and how far their resolution may look.
import type { InspectedImage } from '../../../services/docker/images/content.ts'
import { shortName } from '../../../services/spec/image.ts'
import type { ImagePin } from '../../nodes/engines/image-id.ts'

/**
 * Where to look for a newer version of an existing service's image. `builds` checks images built on
 * nodes. `nodes` also checks images pulled since the current revision. `registry` also checks the
 * registry. `upgrade` does the same, and also applies to a database. `none` keeps the image, and
 * only warns of a newer one on the nodes.
 */
export type ImageScope = 'none' | 'builds' | 'nodes' | 'registry' | 'upgrade'

/** What a deploy's client reports about the file's `build:` sections, by short name. */
export interface DeployBuilds {
  /** The IDs of the images that were built for the request. */
  readonly ids: ReadonlyMap<string, string>
  /** See DeployStackRequest.declared_images. */
  readonly declaredNames: ReadonlyMap<string, string>
  /** See DeployStackRequest.kept_builds. */
  readonly kept?: ReadonlySet<string>
  /** A dry run has not given the images their names. */
  readonly isDryRun?: boolean
  /** The images that need no resolution, by service name and then by their name in its spec. */
  readonly promoted?: ReadonlyMap<string, ReadonlyMap<string, InspectedPin>>
}

export interface InspectedPin {
  readonly pin: ImagePin
  /** Undefined if no node has reported the image. */
  readonly image: InspectedImage | undefined
}

export interface ImageRequest extends DeployBuilds {
  readonly scope: ImageScope
  /** Whether the user specified the images, as opposed to changing something else. */
  readonly isNamed: boolean
}

/** Whether the stack pulls an image that it could build. A build on a node is then not its own. */
export function isPulled({ declaredNames, ids }: DeployBuilds, image: string): boolean {
  const name = shortName(image)
  return declaredNames.get(name) === name && !ids.has(name)
}
