import type { StandaloneContainer, Task } from '../../proto/index.ts'
import { ownerOf } from '../state/owner.ts'
import type { Kind, ReadTx, StoreObject } from '../state/store/types.ts'
import { declaredAccess, joinedAccess } from './admission.ts'
import { hostVolumes } from '../state/host-access.ts'

/** A container's owner and its access to the host, according to the managers' records. */
export interface ContainerAccess {
  readonly stack: string
  /**
   * The host resources that are accessible to the container, and therefore to every process started
   * in it with `exec`.
   */
  readonly hostAccess: readonly string[]
}

export function containerAccessOf(
  tx: ReadTx,
  { container, task }: { container: StandaloneContainer | null; task: Task | null },
): ContainerAccess {
  const [kind, given] = container ? ['container' as const, container] : ['task' as const, task]
  if (!given) return { stack: '', hostAccess: [] }
  // Prefer the stored object, because API responses omit some fields that grant host access.
  const object = tx.get(kind, given.id) ?? given
  return { stack: ownerOf(tx, kind, object), hostAccess: hostAccessOf(tx, kind, object) }
}

/** Describes the host access that a workload has through its spec, volumes and namespaces. */
export function hostAccessOf(tx: ReadTx, kind: Kind, object: StoreObject): readonly string[] {
  const { hostAccess, references } = declaredAccess(kind, object)
  return [...hostAccess, ...hostVolumes(tx, references), ...joinedAccess(tx, kind, object)]
}
