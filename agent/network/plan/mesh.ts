import { ipToNumber, macOf } from '../../../services/net/ip.ts'

// Routes replies to an external client back through the node where the connection arrived (the
// entry node), so that the task can see the client's real address:
// - The entry node only translates the destination address.
// - The task's node identifies the entry node by the source MAC address, and marks the connection
//   with the lower 16 bits of the entry node's gateway address.
// - Marked replies are routed to a dummy next hop, and the bridge replaces that hop's MAC address
//   with the entry node's.
// This way, one rule and one route serve any number of nodes.

/** Upper half of the conntrack mark for connections that Skein has NATed. */
export const MARK = 0x4f560000
/**
 * Upper half of the conntrack mark for masqueraded connections, where the task sees this node's
 * address instead of the client's.
 */
export const MASQUERADE_MARK = 0x4f550000
/**
 * Upper half of the conntrack mark for connections that entered the cluster at another node. The
 * lower half identifies that node.
 */
export const ENTRANCE_MARK = 0x4f570000
/** Upper half of the conntrack mark for DNS queries and probes to this host, and its resets. */
export const INTERNAL_MARK = 0x4f540000
export const MARK_MASK = 0xffff0000
/** The bits that all of Skein's conntrack marks have in common, and their mask. */
export const ANY_MARK = 0x4f540000
export const ANY_MARK_MASK = 0xfffc0000

/** Address of the dummy next hop. It is link-local, so no host can have it. */
export const HOP_ADDRESS = '169.254.47.90'
export const HOP_MAC = macOf(ipToNumber(HOP_ADDRESS))
/** Routing table for mesh replies. Also the priority of the policy rule that selects the table. */
export const MESH_TABLE = 4790
/** The same for replies from a retiring ingress network. */
export const RETIRING_TABLE = 4789

/**
 * Another node on the ingress network, through which connections to published ports can enter the
 * cluster.
 */
export interface MeshEntryNode {
  readonly address: string
  readonly mac: string
  /** Conntrack mark of connections that entered through this node. */
  readonly mark: number
}

/** @param gateway the node's address on the ingress network */
export function entryNodeOf(gateway: string): MeshEntryNode {
  const number = ipToNumber(gateway)
  return { address: gateway, mac: macOf(number), mark: (ENTRANCE_MARK | (number & 0xffff)) >>> 0 }
}
