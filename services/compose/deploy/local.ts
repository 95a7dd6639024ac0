// The parts of a deploy that require a project directory or the caller's credentials. The CLI
// provides them, and the console does not.
import type { BuildRecord, ServiceSpec, StackStep } from '../../../proto/index.ts'
import type { Bundle } from '../../project/bundle.ts'
import type { ClassifiedStack, DeployClient } from '../request/locate.ts'
import type { Stack } from '../stack.ts'

export interface LocalProject extends Pick<DeployClient, 'isOutdated' | 'nodeId' | 'pack'> {
  /**
   * Decides what to build, and gives the images the names that they have in the cluster.
   * @param promoted the declared short names of the images that come from another stack
   */
  planImages(stack: Stack, promoted: ReadonlySet<string>): Promise<LocalImages>
}

export interface NamedStack {
  readonly stack: Stack
  /** See DeployStackRequest.declared_images. */
  readonly declaredImages: Readonly<Record<string, string>>
}

export interface LocalImages extends NamedStack {
  /** Decides what to copy, without doing it. */
  planWork(located: ClassifiedStack): Promise<LocalWork>
}

/** Image IDs by shortName(). */
export type BuiltImageIds = ReadonlyMap<string, string>

export interface BuildResults {
  readonly ids: BuiltImageIds
  readonly records: readonly BuildRecord[]
  /** See DeployStackRequest.kept_builds. */
  readonly kept?: readonly string[]
}

export interface LocalWork {
  /** The images that build() builds. */
  readonly images: ReadonlySet<string>
  /** What the plan says about why an image is built or not, by its name in the services. */
  readonly imageNotes: ReadonlyMap<string, string>
  readonly hasSeeds: boolean
  build(dryRun: boolean): Promise<BuildResults>
  /** Adds the credentials with which nodes pull the service's image, if the user allows it. */
  withCredentials(spec: ServiceSpec): Promise<ServiceSpec>
  /** Appends the registry's current digest to the service's image name. */
  withDigest(spec: ServiceSpec): Promise<ServiceSpec>
  upload(bundle: Bundle): Promise<unknown>
  /** Copies local files into the stack's volumes, and adds the results to the paths' steps. */
  seed(paths: readonly StackStep[], dryRun: boolean): Promise<SeededPaths>
}

export interface SeededPaths {
  readonly steps: readonly StackStep[]
  readonly warnings: readonly string[]
  /** See DeployStackRequest.pendingMounts. */
  readonly changedMounts: readonly string[]
}
