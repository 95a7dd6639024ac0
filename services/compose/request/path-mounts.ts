// Groups a stack's bind mounts by relative path.
import { type MountInit, MountType, type ServiceSpecInit } from '../../../proto/index.ts'
import { mountsOf, type Stack } from '../stack.ts'

export interface ServiceBind {
  /** The service's name in the cluster. */
  readonly service: string
  readonly spec: ServiceSpecInit
  readonly mount: MountInit
}

/** A relative path and its bind mounts. */
export interface PathMounts {
  readonly name: string
  readonly source: string
  readonly binds: readonly ServiceBind[]
  readonly isWritable: boolean
  /** The path's `kind` in `x-skein.paths`. */
  readonly declared: 'files' | 'data' | undefined
}

export function bindsOf({ services }: Stack): readonly ServiceBind[] {
  return [...services.values()].flatMap(spec =>
    mountsOf(spec)
      .filter(({ type }) => type === MountType.BIND)
      .map(mount => ({ service: spec.annotations?.name ?? '', spec, mount })),
  )
}

/** Returns the stack's relative paths, in the order of their first mounts. */
export function pathMountsOf(stack: Stack): readonly PathMounts[] {
  const all = bindsOf(stack)
  return [...Map.groupBy(stack.hostPaths, ({ name }) => name)].map(([name, uses]) => {
    const source = uses[0]?.source ?? ''
    const mounted = new Set(uses.map(({ service, target }) => `${service} ${target}`))
    const binds = all.filter(
      ({ service, mount }) => mount.source === source && mounted.has(`${service} ${mount.target}`),
    )
    const isWritable = binds.some(({ mount }) => mount.readOnly !== true)
    return { name, source, binds, isWritable, declared: stack.pathSettings.get(name)?.kind }
  })
}
