// Functions that update objects. Each update is based on the latest spec that the page has
// received, and the manager rejects the update if that spec is outdated.
import type { ConsoleServiceRow } from '../../proto/console.ts'
import type { Node, NodeSpec, Service, ServiceSpec, WebRoute } from '../../proto/index.ts'
import { toStatusError } from '../../runtime/errors.ts'
import { control } from './call.ts'

type Update = Pick<Service, 'id' | 'meta'> & { readonly spec: ServiceSpec | null }

async function update(service: Update, edit: (spec: ServiceSpec) => ServiceSpec): Promise<void> {
  if (!service.spec) return
  await control.updateService({
    id: service.id,
    specVersion: service.meta?.specVersion ?? 0,
    spec: edit(service.spec),
  })
}

/** Sets the replica count, which suspends autoscaling. */
export function scale(service: ConsoleServiceRow, replicas: number): Promise<void> {
  return update(
    service,
    spec =>
      ({
        ...spec,
        mode: 'replicated',
        replicated: { replicas },
        autoscale: spec.autoscale && { ...spec.autoscale, suspended: true },
      }) as ServiceSpec,
  )
}

export function resumeAutoscaling(service: ConsoleServiceRow): Promise<void> {
  return update(service, spec => ({
    ...spec,
    autoscale: spec.autoscale && { ...spec.autoscale, suspended: false },
  }))
}

/** Replaces the service's routes. The manager normalizes and validates them. */
export function setRoutes(
  service: ConsoleServiceRow,
  routes: readonly Partial<WebRoute>[],
): Promise<void> {
  return update(service, spec => ({ ...spec, routes }) as ServiceSpec)
}

export async function changeNode(
  node: Node,
  edit: (spec: NodeSpec) => Partial<NodeSpec>,
): Promise<void> {
  if (!node.spec) return
  await control.updateNode({
    id: node.id,
    specVersion: node.meta?.specVersion ?? 0,
    spec: { ...node.spec, ...edit(node.spec) },
  })
}

/**
 * Awaits the update of an object that the page does not watch, and reloads the object even if the
 * update was rejected, so that the dialog shows its edit on top of the current version.
 */
export async function reloading(saving: Promise<unknown>, reload: () => void): Promise<void> {
  try {
    await saving
  } catch (thrown) {
    if (toStatusError(thrown).reason !== 'stale-version') throw thrown
    throw new Error(
      'This was changed elsewhere, so nothing was saved. The form now includes that change. Review it, and save again.',
      { cause: thrown },
    )
  } finally {
    reload()
  }
}
