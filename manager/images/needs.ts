// Lists the built images and bundles that the cluster state refers to. This module performs no I/O.
import { type ContainerSpec, type Service, TaskState } from '../../proto/index.ts'
import { builtImagesOf } from '../../services/image/built-images.ts'
import { bundleKey } from '../../services/project/bundle-transfer.ts'
import { bundlesOf } from '../../services/project/bundle.ts'
import { specName } from '../../services/kinds/object-names.ts'
import { ownerOf } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import { isLive } from '../nodes/dispatcher/assignments.ts'
import { bundleContent } from './bundles.ts'
import type { StoredContent } from './content.ts'
import { imageContent } from './images.ts'
import { retainedSpecs } from '../../services/release/working-revision.ts'

export interface ContentNeed {
  readonly content: StoredContent
  /** The services whose current spec uses the content. */
  readonly serviceIds: Set<string>
}

type Container = ContainerSpec | null | undefined

/** Whether the need is a current image that all tasks of its services already run. */
export function isRolledOut(tx: ReadTx, { content, serviceIds }: ContentNeed): boolean {
  const tasks = [...serviceIds].flatMap(id => tx.tasksOfService(id).filter(isLive))
  return (
    tasks.length > 0 &&
    tasks.every(
      ({ spec, status }) =>
        spec?.container?.imageId === content.key && status?.state === TaskState.RUNNING,
    )
  )
}

/** Returns the needs by key, starting with those of current specs. */
export function contentNeeds(tx: ReadTx): ReadonlyMap<string, ContentNeed> {
  const needs = new Map<string, ContentNeed>()
  const need = (key: string, create: () => StoredContent): ContentNeed => {
    return needs.getOrInsertComputed(key, () => ({ content: create(), serviceIds: new Set() }))
  }
  const addBundles = (container: Container, stack: string): ContentNeed[] =>
    bundlesOf(container).map(hash => need(bundleKey(stack, hash), () => bundleContent(stack, hash)))
  const add = (container: Container, stack: string, service?: Service): ContentNeed[] => [
    ...addBundles(container, stack),
    ...builtImagesOf(container, service).map(({ name, version }) =>
      need(version.id, () => imageContent(name, version)),
    ),
  ]

  // A hook runs the content of one of its service's revisions.
  const services = tx.list('service').filter(({ rollout }) => !rollout?.hookOf)
  for (const service of services)
    for (const { serviceIds } of add(
      service.spec?.task?.container,
      ownerOf(tx, 'service', service),
      service,
    ))
      serviceIds.add(service.id)
  for (const service of services)
    for (const { task } of retainedSpecs(service))
      add(task?.container, ownerOf(tx, 'service', service), service)
  for (const revision of tx.list('revision')) {
    const stack = ownerOf(tx, 'revision', revision)
    add(revision.spec?.task?.container, stack, tx.get('service', revision.serviceId))
    for (const spec of revision.stack?.services ?? [])
      add(spec.task?.container, stack, tx.byName('service', specName(spec))[0])
  }
  for (const container of tx.list('container'))
    addBundles(container.spec?.task?.container, ownerOf(tx, 'container', container))
  for (const task of tx.list('task')) {
    const container = task.spec?.container
    if (!container || task.serviceId === '' || !isLive(task)) continue
    const isNewImage =
      container.imageId !== '' && container.imageDigest === '' && !needs.has(container.imageId)
    if (isNewImage || container.mounts.some(({ bundle, imageId }) => bundle || imageId))
      add(container, ownerOf(tx, 'task', task))
  }
  return needs
}
