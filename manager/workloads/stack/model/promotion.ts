import type { BuildArguments, ImageOrigin, RecordedImage } from '../../../../proto/index.ts'
import type { ImagePin } from '../../../nodes/engines/image-id.ts'

/** One declared service's use of an image that comes from another stack. */
export interface ImageChoice {
  readonly service: string
  /** The image's name in the request. */
  readonly requested: string
  /** The image's name in the stored spec. */
  readonly name: string
  /** It has no version if the other stack also uses the image by name alone. */
  readonly pin: ImagePin
  /** What the other service has recorded about this version, without the references. */
  readonly records: readonly Omit<RecordedImage, 'reference'>[]
  /** Undefined if they are unknown. */
  readonly buildArguments: BuildArguments | undefined
  /** The stack that the image comes from. */
  readonly stack: string
  /** Whether an earlier deploy has promoted the image. */
  readonly isKept: boolean
}

/** Where the images of a deploy come from, apart from those that are built or resolved. */
export interface Promotion {
  /** Undefined if the deploy only keeps the images of earlier promotions. */
  readonly origin: ImageOrigin | undefined
  readonly images: readonly ImageChoice[]
  /** The databases, whose own image is never promoted, if it may differ from the other stack's. */
  readonly databases: readonly string[]
  /** The services whose own image is not promoted, because the other stack lacks it. */
  readonly unmatched: readonly string[]
  /** The services whose build arguments could not be compared. */
  readonly uncompared: readonly string[]
  /** The reasons to reject the deploy, unless it is forced. */
  readonly obstacles: readonly string[]
  /** The IDs of the images that were built for the deploy. */
  readonly builtIds: readonly string[]
}
