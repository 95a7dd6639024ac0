// Determines which image names a user without the `images` permission may build, tag, push and
// remove.
// @see docs/operations/access.md#build-images
import { make } from '../../proto/codec.ts'
import { type ContainerSpec, type ImageVersion, type Task, v1 } from '../../proto/index.ts'
import type { StatusError } from '../../runtime/errors.ts'
import { stackImageName, stacksOfImage } from '../../services/docker/images/stack-names.ts'
import {
  isSameVersion,
  mountedImageSpecs,
  versionOf,
} from '../../services/docker/images/version.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { matches } from '../../services/permissions/permissions.ts'
import { repositoryOf, shortName } from '../../services/spec/image.ts'
import { ownerOf, storedOwner } from '../state/owner.ts'
import type { ReadTx } from '../state/store/types.ts'
import { imageNamesOf } from './link-images.ts'
import type { Principal } from './principal.ts'
import { permissionDenied } from './require.ts'
import { type ContainerAccess, containerAccessOf } from './container-access.ts'
import { retainedSpecs } from '../../services/release/working-revision.ts'

const STACK_KINDS = ['service', 'container', 'network', 'volume', 'secret', 'config'] as const

/**
 * @throws StatusError PermissionDenied unless the user may change which image the name refers to
 */
export function requireImageName(tx: ReadTx, user: Principal, image: string): void {
  const { rights } = user
  if (rights.allowsAllStacks('images')) return
  const stacks = stacksOfImage(image)
  const own = stacks.find(stack => rights.allows('deploy', stack))
  if (own === undefined) throw deniedImage(user, image, namingAdvice(user))
  const repository = repositoryOf(image)
  // If a stack `shop-eu` exists, the images `shop-eu-web` and `shop-eu` belong to it and not to
  // `shop`.
  const longer = [repository, ...stacks.slice(0, stacks.indexOf(own))].filter(
    stack => !rights.allows('deploy', stack),
  )
  // A blocked link has no other way to find the stack that holds its image name.
  const mayName = (stack: string): boolean =>
    stack !== '' && (rights.allows('view', stack) || tx.byName('link', own).length > 0)
  const holder = longer.find(stack => isStack(tx, stack) || isReserved(tx, stack, own, repository))
  if (holder !== undefined) {
    const which = mayName(holder) ? `stack ${holder}` : 'another stack'
    throw deniedImage(user, image, `the name belongs to ${which}; use ${own}/NAME`)
  }

  const name = shortName(image)
  // A stack's next deploy replaces a declared name with the stack's own name for that image.
  const isUser = (spec: Task['spec'], stack: string): boolean =>
    imageNamesOf(spec).some(
      each =>
        each === name ||
        (stacks.includes(stack.toLowerCase()) && shortName(stackImageName(stack, each)) === name),
    )
  for (const { stack, hostAccess, label, isCurrent } of workloadsWith(tx, isUser)) {
    if (!rights.allows('deploy', stack)) {
      const which = mayName(stack) ? `${label} of stack ${stack}` : 'a workload in another stack'
      const use = isCurrent ? 'uses' : 'can roll back to'
      throw deniedImage(user, image, `${which} ${use} this image; use a different name or tag`)
    }
    if (hostAccess.length > 0 && !rights.allows('host', stack))
      throw permissionDenied(
        user,
        'host',
        `image ${name}`,
        stack,
        'a workload with host access uses this image',
      )
  }
}

/** @throws StatusError PermissionDenied if a revision of another stack needs this image version */
export function requireUnusedByOthers(
  tx: ReadTx,
  user: Principal,
  image: string,
  version: ImageVersion,
): void {
  const isForeign = [...tx.list('service'), ...tx.list('revision')].some(
    object =>
      usesVersion(object.spec?.task?.container, version) &&
      !user.rights.allows(
        'deploy',
        ownerOf(tx, 'serviceId' in object ? 'revision' : 'service', object),
      ),
  )
  if (isForeign)
    throw deniedImage(user, image, 'it is the last tag of an image that another stack uses')
}

function usesVersion(container: ContainerSpec | null | undefined, version: ImageVersion): boolean {
  return [container, ...mountedImageSpecs(container)].some(each =>
    isSameVersion(version, versionOf(each)),
  )
}

function isStack(tx: ReadTx, name: string): boolean {
  return STACK_KINDS.some(kind =>
    tx.list(kind).some(object => ownerOf(tx, kind, object).toLowerCase() === name),
  )
}

/**
 * Whether any role grants access to `stack` but not to the stack given as `own`. Such a role
 * reserves the stack's image names even before the stack is first deployed. A wildcard pattern such
 * as `shop-*` is not matched against the full image name (`shop-web`), so it does not make that
 * name count as a stack.
 */
function isReserved(tx: ReadTx, stack: string, own: string, repository: string): boolean {
  return tx.list('role').some(({ spec }) => {
    const patterns = spec?.rights.includes('deploy') ? spec.stacks : []
    const covers = (name: string): boolean =>
      patterns.some(
        pattern => matches(pattern, name) && !(name === repository && pattern.includes('*')),
      )
    return covers(stack) && !covers(own)
  })
}

/**
 * Returns the services and containers whose spec matches the predicate. A service's earlier specs
 * are also checked, because it may return to them.
 */
function workloadsWith(
  tx: ReadTx,
  isWanted: (spec: Task['spec'], stack: string) => boolean,
): readonly (ContainerAccess & { readonly label: string; readonly isCurrent: boolean })[] {
  const taskOf = (spec: Task['spec'], serviceId: string): Task => ({
    ...make(v1.Task, { serviceId }),
    spec,
  })
  const services = tx.list('service').flatMap(service =>
    retainedSpecs(service)
      .map(spec => spec.task)
      .filter(task => isWanted(task, storedOwner(service)))
      .map(task => ({
        ...containerAccessOf(tx, { container: null, task: taskOf(task, service.id) }),
        label: `service ${nameOf(service)}`,
        isCurrent: task === service.spec?.task,
      })),
  )
  const containers = tx
    .list('container')
    .filter(({ spec }) => isWanted(spec?.task ?? null, ''))
    .map(container => ({
      ...containerAccessOf(tx, { container, task: null }),
      label: `container ${nameOf(container)}`,
      isCurrent: true,
    }))
  return [...services, ...containers]
}

function namingAdvice({ rights }: Principal): string {
  const patterns = rights.grants.flatMap(grant =>
    grant.rights.includes('deploy') ? grant.stacks : [],
  )
  const stack = patterns.find(pattern => !pattern.includes('*'))?.toLowerCase() ?? 'STACK'
  return `use a name that belongs to your stack, such as ${stack}-NAME or ${stack}/NAME`
}

function deniedImage(user: Principal, image: string, advice: string): StatusError {
  // Clients expand short image names. Show the name as the user typed it.
  const name = image.replace(/^docker\.io\/(?:library\/)?/, '').slice(0, 200)
  return permissionDenied(user, 'images', `image ${name}`, '', advice)
}
