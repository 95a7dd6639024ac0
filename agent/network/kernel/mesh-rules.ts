// The policy rules that send marked replies to the routing table of their ingress network.
import { hex } from '../nft/text.ts'
import { ENTRANCE_MARK, MARK_MASK, MESH_TABLE, RETIRING_TABLE } from '../plan/mesh.ts'
import type { NetworkPlan } from '../plan/plan.ts'

const MESH_MARK = `${hex(ENTRANCE_MARK)}/${hex(MARK_MASK)}`

/** @param have the kernel's rules, in the format of `parseMarkRules` */
export function diffMeshRules(
  have: readonly string[],
  networks: readonly NetworkPlan[],
): { readonly networkId: string; readonly text: string }[] {
  return [MESH_TABLE, RETIRING_TABLE].flatMap(table => {
    const isRetiring = table === RETIRING_TABLE
    const network = networks.find(({ ingress }) => (isRetiring ? ingress?.isRetiring : ingress))
    const prefix = `${table} ${MESH_MARK} ${table}`
    const wanted = network && (isRetiring ? ` from ${network.main.subnet}` : '')
    const present = have.flatMap(rule => (rule.startsWith(prefix) ? rule.slice(prefix.length) : []))
    const args = `pref ${table} fwmark ${MESH_MARK} lookup ${table}`
    const removals = present
      .filter(source => source !== wanted)
      .map(source => ({ networkId: '', text: `rule del ${args}${source}` }))
    if (network === undefined || present.some(source => source === wanted)) return removals
    return [...removals, { networkId: network.id, text: `rule add ${args}${wanted}` }]
  })
}
