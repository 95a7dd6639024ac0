// What a slot keeps when its task is replaced: a host name if it has data, and its addresses if it
// is a member of a group.
// @see docs/design/groups.md#identity
import type { MemberAddress, Service, Task, TaskSpec } from '../../proto/index.ts'
import { isSystemPath } from '../data/host-path.ts'
import { isScratchTarget } from '../data/kept-volumes.ts'
import { writtenVolumes } from './shutdown.ts'

/** The engine's default host name. */
export const shortContainerId = (id: string): string => id.slice(0, 12)

/** Matches the engine's socket, Skein's Docker API sockets, and the directory of the latter. */
const DOCKER_SOCKET = /\/docker\.sock$|\/run\/skein(?:\/|\/(?:skein|local)\.sock)?$/

/** Whether Skein may choose the container's host name. */
export function hasDefaultHostname(spec: TaskSpec | null | undefined): boolean {
  const container = spec?.container
  if (!container || container.hostname !== '') return false
  // Clients of the Docker API use their host name to inspect their own container.
  if (container.mounts.some(({ source }) => DOCKER_SOCKET.test(source))) return false
  // In the other modes, the name comes from the owner of the network namespace.
  return container.networkMode === '' || container.networkMode === 'none'
}

export function mountsData(spec: TaskSpec | null): boolean {
  const written = writtenVolumes({ spec })
  return (spec?.container?.mounts ?? []).some(
    ({ source, target }) =>
      written.includes(source) && !isSystemPath(source) && !isScratchTarget(target),
  )
}

/** Puts the slot's host name into the spec from which the container is created. */
export function withSlotHostname<T extends Task>(task: T): T {
  const [hostname, container] = [task.storage?.hostname, task.spec?.container]
  if (!hostname || !container || container.hostname !== '') return task
  return { ...task, spec: task.spec && { ...task.spec, container: { ...container, hostname } } }
}

/**
 * Returns the status field with a container's actual host name. The task does not imply that name,
 * because a running container may have been created without the assigned one.
 */
export function reportedHostname(
  { spec, storage }: Task,
  containerId: string,
  hostname: string | undefined,
): { readonly hostname?: string } {
  if (!hostname || !hasDefaultHostname(spec)) return {}
  return storage?.hostname || hostname !== shortContainerId(containerId) ? { hostname } : {}
}

export function memberAddresses(service: Service | undefined): readonly MemberAddress[] {
  return service?.identities?.addresses ?? NONE
}

const NONE: readonly MemberAddress[] = []
