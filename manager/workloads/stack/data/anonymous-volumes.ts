// Anonymous volumes shared through `volumes_from` are stored as named volumes of the stack. A
// service deployed by an earlier release has real anonymous volumes, whose data would be left
// behind. The tasks of such a service are therefore never replaced just to mount a shared volume.
import type { Mount, Service, ServiceSpec } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { ANONYMOUS_LABEL } from '../../../../services/compose/stack.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { isActive } from '../../../../services/task/task.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { DeclaredService } from '../model/declared.ts'
import { isAnonymousMount } from '../../../../services/data/kept-volumes.ts'

export interface KeptAnonymous {
  readonly services: readonly DeclaredService[]
  readonly warnings: readonly string[]
}

/**
 * @param replaces a function that returns true if the declared spec would replace the stored
 * service's tasks
 */
export function keepAnonymousVolumes(
  tx: ReadTx,
  declared: readonly DeclaredService[],
  replaces: (stored: Service, declared: DeclaredService) => boolean,
): KeptAnonymous {
  const storedOf = (spec: ServiceSpec): Service | undefined =>
    tx.byName('service', specName(spec))[0]
  const keeping = new Set<string>()
  for (const service of declared) {
    const { spec } = service
    const stored = mountsOf(spec).some(sharedFrom) ? storedOf(spec) : undefined
    if (!stored || !mountsOf(stored.spec).some(isAnonymousMount)) continue
    if (!tx.tasksOfService(stored.id).some(isActive)) continue
    try {
      const asBefore = { ...service, spec: withoutSharedVolumes(spec, stored, () => true) }
      if (!replaces(stored, asBefore)) keeping.add(specName(spec))
    } catch (error) {
      // Treat the spec as changed. If the error still applies, the deploy reports it when it
      // reaches this service.
      if (!(error instanceof StatusError)) throw error
    }
  }
  if (keeping.size === 0) return { services: declared, warnings: [] }
  const hasOwnAt = (name: string, target: string): boolean =>
    mountsOf(tx.byName('service', name)[0]?.spec).some(
      m => m.target === target && isAnonymousMount(m),
    )
  const warnings: string[] = []
  const services = declared.map(service => {
    const name = specName(service.spec)
    const spec = withoutSharedVolumes(service.spec, storedOf(service.spec), mount => {
      const [owner, { target }] = [sharedFrom(mount), mount]
      const keeper = keeping.has(owner) && hasOwnAt(owner, target) ? owner : name
      if (!keeping.has(keeper)) return false
      if (name !== owner)
        warnings.push(
          `service ${name}: volume ${target} of ${owner} is not shared yet, because the running tasks of ${keeper} would lose their anonymous volumes. It will be shared by the next deploy that replaces those tasks. To share it now, back up their data, run skein service rm ${keeper}, and deploy again`,
        )
      return true
    })
    return { ...service, spec }
  })
  return { services, warnings }
}

/** A volume that the stored service already shares is never left out. */
function withoutSharedVolumes(
  spec: ServiceSpec,
  stored: Service | undefined,
  isLeftOut: (mount: Mount) => boolean,
): ServiceSpec {
  const { task } = spec
  if (!task?.container) return spec
  const mounts = task.container.mounts.flatMap(mount => {
    const before = mountsOf(stored?.spec).find(({ target }) => target === mount.target)
    if (sharedFrom(mount) === '' || (before && sharedFrom(before)) || !isLeftOut(mount))
      return mount
    if (sharedFrom(mount) === specName(spec)) return { ...mount, source: '', volumeLabels: {} }
    return before && isAnonymousMount(before) ? before : []
  })
  return { ...spec, task: { ...task, container: { ...task.container, mounts } } }
}

const sharedFrom = ({ volumeLabels }: Mount): string => volumeLabels[ANONYMOUS_LABEL] ?? ''
const mountsOf = (spec: ServiceSpec | null | undefined): readonly Mount[] =>
  spec?.task?.container?.mounts ?? []
