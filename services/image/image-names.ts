// The names of the images that a service runs, mounts or uses for a step.
import { MountType, type ServiceSpecInit } from '../../proto/index.ts'

export type RenameImage = (image: string) => string

export function imagesOfSpec(spec: ServiceSpecInit | null | undefined): readonly string[] {
  const { image, mounts, preStart } = spec?.task?.container ?? {}
  const mounted = (mounts ?? []).filter(({ type }) => type === MountType.IMAGE)
  const steps = (preStart?.steps ?? []).flatMap(step => step.image?.name ?? [])
  return [image ?? '', ...mounted.map(({ source }) => source ?? ''), ...steps]
}

/** Changes only the names, so each image keeps its pinned version. */
export function withImageNames<T extends ServiceSpecInit>(spec: T, rename: RenameImage): T {
  const container = spec.task?.container
  if (!container) return spec
  const mounts = container.mounts?.map(mount =>
    mount.type === MountType.IMAGE ? { ...mount, source: rename(mount.source ?? '') } : mount,
  )
  const steps = container.preStart?.steps?.map(step =>
    step.image ? { ...step, image: { ...step.image, name: rename(step.image.name ?? '') } } : step,
  )
  const renamed = {
    ...container,
    image: rename(container.image ?? ''),
    ...(mounts && { mounts }),
    ...(steps && { preStart: { ...container.preStart, steps } }),
  }
  return { ...spec, task: { ...spec.task, container: renamed } }
}
