// The parts of a deploy that require a project directory or the caller's credentials. The CLI
// provides them, and the console does not.
import type { ServiceSpec, StackStep } from '../../../proto/index.ts'
import type { Bundle } from '../../model/bundle.ts'
import type { ClassifiedStack, DeployClient } from '../request/locate.ts'
import type { Stack } from '../stack.ts'

export interface LocalProject extends Pick<DeployClient, 'isOutdated' | 'nodeId' | 'pack'> {
  /** Decides what to build, and gives the images the names that they have in the cluster. */
  planImages(stack: Stack): Promise<LocalImages>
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

export interface LocalWork {
  /** The images that build() builds. */
  readonly images: ReadonlySet<string>
  readonly hasSeeds: boolean
  build(dryRun: boolean): Promise<BuiltImageIds>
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
