// Separate from version.ts, which needs Node.js, because the console imports this.
import type { ContainerSpec } from '../../../proto/index.ts'

/** Returns the key under which the spec's image is stored in `Service.images`. */
export function referenceOf(container: ContainerSpec | null | undefined): string {
  const { image = '', imageDigest = '', imageId = '' } = container ?? {}
  const suffix = imageDigest || imageId
  return suffix === '' ? image : `${image}@${suffix}`
}
