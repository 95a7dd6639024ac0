import type { Sealer } from 'raft-ts/storage'
import type { LoopContext } from '../../../runtime/loop.ts'
import type { EtcdClient } from './client.ts'
import type { GroupView } from './group-view.ts'
import type { EtcdKeys } from './keys.ts'

/** Dependencies shared by the components of an etcd member. */
export interface EtcdDeps extends LoopContext {
  readonly clusterId: string
  readonly client: EtcdClient
  readonly keys: EtcdKeys
  readonly sealer: Sealer
  readonly view: GroupView
}
