import type { ImageOrigin } from '../../proto/index.ts'

/** The image name for listings, without its pinned digest. */
export function imageText(image: string, noTrunc = false): string {
  if (noTrunc) return image
  const at = image.indexOf('@sha256:')
  return at > 0 && /:[^/]+$/.test(image.slice(0, at)) ? image.slice(0, at) : image
}

/** Returns, for example, `staging (revision 4)`, or '' if no images were promoted. */
export function imageOriginText(origin: ImageOrigin | undefined): string {
  if (!origin) return ''
  return origin.revision > 0 ? `${origin.stack} (revision ${origin.revision})` : origin.stack
}
