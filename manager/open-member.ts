import type { EtcdPlacement } from './state/etcd/member.ts'
import type { ManagerGroupMember } from './state/group.ts'
import { RaftMember, type RaftMemberOptions } from './state/raft/member.ts'

/** Opens the Raft or etcd member. The etcd client is only loaded if the state is stored in etcd. */
export async function openMember(
  options: RaftMemberOptions & { readonly etcd?: EtcdPlacement | undefined },
): Promise<ManagerGroupMember> {
  const { etcd } = options
  if (etcd === undefined) return RaftMember.open(options)
  const { EtcdMember } = await import('./state/etcd/member.ts')
  return EtcdMember.open({ ...options, etcd })
}
