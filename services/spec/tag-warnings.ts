import type { ServiceSpec } from '../../proto/index.ts'

export function tagWarnings({ task }: ServiceSpec): readonly string[] {
  const image = task?.container?.image ?? ''
  return /(?:@sha256:[0-9a-f]{64}|:[^/:]+)$/.test(image)
    ? []
    : [`image ${image} has no tag: a later deploy may select a different version`]
}
