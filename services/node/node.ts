import { type Node, type NodeDescription, NodeState, NodeAvailability } from '../../proto/index.ts'

/**
 * The node's IP address as seen by the managers, without the port, e.g. "10.0.0.1" or "::1". Empty
 * until the node has connected.
 */
export function nodeAddress({ status }: Pick<Node, 'status'>): string {
  return hostOfAddress(status?.address ?? '')
}

/** Removes the port, if any, from an address. */
export function hostOfAddress(address: string): string {
  const [, bracketed, plain] = /^(?:\[(.*)\]|([^:]*)):\d+$/.exec(address) ?? []
  return bracketed ?? plain ?? address
}

/**
 * Returns the state of a node whose agent is connected: READY if the node can start tasks, or else
 * UNABLE together with a description of its problems.
 */
export function connectedState(description: Pick<NodeDescription, 'problems'> | null): {
  readonly state: NodeState
  readonly message: string
} {
  const problems = description?.problems ?? []
  if (problems.length === 0) return { state: NodeState.NODE_READY, message: '' }
  const message = problems.map(({ part, reason }) => `${part}: ${reason}`).join('; ')
  return { state: NodeState.UNABLE, message }
}

/** Whether the node is connected and can start tasks. */
export function isReady(node: Pick<Node, 'status'> | undefined): boolean {
  return node?.status?.state === NodeState.NODE_READY
}

/**
 * Whether the node's agent is connected, so that it serves files and responds to queries, even if
 * the node cannot start tasks.
 */
export function isAgentUp(node: Pick<Node, 'status'> | undefined): boolean {
  const state = node?.status?.state
  return state === NodeState.NODE_READY || state === NodeState.UNABLE
}

/** Whether the node's agent is connected and reports that its engine does not respond. */
export function isEngineDown(node: Node | undefined): boolean {
  return node?.status?.state === NodeState.UNABLE && engineProblem(node) !== undefined
}

/**
 * Whether the node's agent and engine both respond, so that its volumes, images and containers can
 * be read and removed, even if its disk is full.
 */
export function isEngineUp(node: Node | undefined): boolean {
  return isAgentUp(node) && !isEngineDown(node)
}

/** Returns why the node's engine did not respond, according to the agent's last report. */
export function engineProblem({ description }: Node): string | undefined {
  return description?.problems.find(({ part }) => part === 'engine')?.reason
}

/** Whether a lost node has stopped its leased containers, which it cannot do without its engine. */
export function hasEnforcedLeases(node: Node): boolean {
  return node.status?.fenced === true && engineProblem(node) === undefined
}

/** Whether the node's agent is connected or has only recently lost its connection. */
export function isConnected({ status }: Pick<Node, 'status'>): boolean {
  const state = status?.state ?? NodeState.UNKNOWN
  return state === NodeState.NODE_READY || state === NodeState.UNABLE || state === NodeState.SUSPECT
}

/** Whether the node was removed or is DOWN, so that its tasks are unreachable. */
export function isLostNode(node: Node | undefined): boolean {
  return node === undefined || node.status?.state === NodeState.DOWN
}

/**
 * Whether the node is lost, or has stopped responding and is not DOWN yet, as when eviction is
 * paused. A SUSPECT node that is unattended has only lost its daemon.
 */
export function isUnresponsiveNode(node: Node | undefined): boolean {
  return isLostNode(node) || (node?.status?.state === NodeState.SUSPECT && !node.status.unattended)
}

/** Whether the node's host is up without its daemon, and serves traffic from outdated tables. */
export function isStaleHost(node: Node | undefined): boolean {
  return node?.status?.unattended === true && node.status.staleSinceMs !== undefined
}

/** Whether the node is ready and ACTIVE, and can therefore be assigned tasks. */
export function acceptsTasks(node: Node | undefined): boolean {
  const availability = node?.spec?.availability ?? NodeAvailability.ACTIVE
  return node?.status?.state === NodeState.NODE_READY && availability === NodeAvailability.ACTIVE
}

/**
 * Returns the identifier to use for the node in a suggested command: its host name, or its ID if
 * several nodes share that name.
 */
export function nodeReference(node: Node, nodes: readonly Node[]): string {
  const name = node.description?.hostname ?? ''
  const isUnique = nodes.every(
    other => other.id === node.id || other.description?.hostname !== name,
  )
  return name !== '' && isUnique ? name : node.id
}

/** Like nodeReference(), but looks the node up by ID. Returns the ID if the node was removed. */
export function referenceTo(nodeId: string, nodes: readonly Node[]): string {
  const node = nodes.find(({ id }) => id === nodeId)
  return node ? nodeReference(node, nodes) : nodeId
}

/**
 * Returns a hint if the node is down and another node with the same host name is connected, and ''
 * otherwise.
 */
export function duplicateHostnameHint(down: Node, nodes: Iterable<Node>): string {
  const name = down.description?.hostname ?? ''
  if (name === '' || down.status?.state !== NodeState.DOWN) return ''
  for (const node of nodes)
    if (node.description?.hostname === name && isConnected(node))
      return `; another node named ${name} is up: if it is the same host, ${takeoverCommands(down.id, node.manager ? 'manager' : 'worker')}`
  return ''
}

/**
 * Returns instructions for reclaiming the former node identity `formerId` on a host that has
 * rejoined the cluster as a new node.
 */
export function takeoverCommands(formerId: string, role: 'worker' | 'manager' = 'worker'): string {
  const leave = role === 'manager' ? 'skein swarm leave --force' : 'skein swarm leave'
  return `run "${leave}" on the host, then the join command that "skein swarm join-token ${role} --node ${formerId}" prints on a manager`
}

/** Whether the service's tasks must leave the node, possibly ahead of the volumes of its drain. */
export function isDrainedFor(node: Node | undefined, serviceId: string): boolean {
  if (node?.spec?.availability === NodeAvailability.DRAIN) return true
  return node?.drain?.failed === false && node.drain.dependentIds.includes(serviceId)
}
