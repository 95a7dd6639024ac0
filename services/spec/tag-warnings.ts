import type { ServiceSpec } from '../../proto/index.ts'

/** The name of a stack's build, such as `shop-web` or `shop_app`, has no versions to choose from. */
export function tagWarnings({ task }: ServiceSpec, stack: string | undefined): readonly string[] {
  const { image = '', imageDigest = '' } = task?.container ?? {}
  const hasStackPrefix = ['-', '_'].some(
    separator => stack !== undefined && image.startsWith(stack.toLowerCase() + separator),
  )
  const isOwnBuild = hasStackPrefix && imageDigest === '' && !image.includes('/')
  return isOwnBuild || /(?:@sha256:[0-9a-f]{64}|:[^/:]+)$/.test(image)
    ? []
    : [`image ${image} has no tag: a later deploy may select a different version`]
}
