import type { Node, Task } from '../../../proto/index.ts'
import type { Addresses } from '../../allocator/addresses.ts'
import type { OutsideUsers } from '../../data/volumes/outside-users.ts'
import type { Kind, ReadTx, StoreObject } from '../../state/store/types.ts'
import type { ClusterView } from '../../scheduler/cluster-view.ts'

/** What the user who requests a drain may see and move. */
export interface DrainAccess {
  /** Whether the user may view every stack. Other users are not given the scheduler's messages. */
  readonly viewsAll: boolean
  allows(permission: 'view' | 'deploy' | 'host', kind: Kind, object: StoreObject): boolean
}

/** The working state while a node's tasks are replaced. Only `view` and `followers` change. */
export interface ReplacementRun {
  readonly tx: ReadTx
  readonly node: Node
  readonly nowMs: number
  readonly addresses: Addresses | undefined
  /** A private copy of the scheduler's view. */
  readonly view: ClusterView
  /** The tasks that move with their volumes, as they will be on their new nodes, by task ID. */
  readonly followers: Map<string, Task>
}

export interface DrainDryRun extends ReplacementRun {
  readonly access: DrainAccess
  /** The volumes that stay because containers outside the cluster may need them. */
  readonly outsideUsers?: OutsideUsers | undefined
}
