import {
  type Config,
  type NetworkTable,
  type Secret,
  type Task,
  TaskState,
} from '../../../proto/index.ts'
import { isTerminal, observedState } from '../../../services/task/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { NO_PEERS, type Peers, joinedPeers } from './peers.ts'
import { writableCopies } from '../../../services/project/carried-files.ts'
import { stackCreationMs, storedOwner } from '../../state/owner.ts'
import { priorityOf } from '../../../services/service/priority.ts'

/** The complete assignments of one node: its tasks and the objects they need. */
export interface NodeAssignmentSet {
  readonly tasks: ReadonlyMap<string, Task>
  readonly secrets: ReadonlyMap<string, Secret>
  readonly configs: ReadonlyMap<string, Config>
  readonly networks: ReadonlyMap<string, NetworkTable>
  readonly peers: Peers
}

export const EMPTY_SET: NodeAssignmentSet = {
  tasks: new Map(),
  secrets: new Map(),
  configs: new Map(),
  networks: new Map(),
  peers: NO_PEERS,
}

/** The view of a network that is sent to the agents attached to it. */
export interface AssignedNetwork {
  readonly table: NetworkTable
  /** The peer nodes that the endpoint table refers to. */
  readonly peers: Peers
}

export interface NetworkSource {
  get(networkId: string): AssignedNetwork | undefined
  /**
   * Returns the networks on which the node has an address. The node needs them even if it runs no
   * task on them.
   */
  neededBy(nodeId: string): Iterable<string>
}

/**
 * Returns the node's assignments: its tasks, including terminated tasks that have not been deleted
 * yet; the secrets, configs and networks of its live tasks; and the networks on which the node has
 * an address.
 */
export function nodeSet(tx: ReadTx, nodeId: string, source: NetworkSource): NodeAssignmentSet {
  const tasks = new Map<string, Task>()
  const secrets = new Map<string, Secret>()
  const configs = new Map<string, Config>()
  const ids = new Set(source.neededBy(nodeId))
  for (const task of tx.tasksOnNode(nodeId)) {
    if (observedState(task) < TaskState.ASSIGNED) continue
    tasks.set(task.id, assignedTask(tx, task))
    if (!isLive(task)) continue
    for (const { secretId } of task.spec?.container?.secrets ?? []) {
      const secret = tx.get('secret', secretId)
      if (secret) secrets.set(secretId, secret)
    }
    for (const { configId } of task.spec?.container?.configs ?? []) {
      const config = tx.get('config', configId)
      if (config) configs.set(configId, config)
    }
    for (const { networkId } of task.networks) ids.add(networkId)
  }
  return { tasks, secrets, configs, ...networksOf(ids, source) }
}

/** Adds what the agent needs to know about the task's service and stack. */
function assignedTask(tx: ReadTx, task: Task): Task {
  const service = tx.get('service', task.serviceId)
  const priority = priorityOf(service)
  const assigned = priority === 0 ? task : { ...task, priority }
  if (!service || writableCopies({ task: task.spec }).length === 0) return assigned
  const stackCreatedAtMs = stackCreationMs(tx, storedOwner(service))
  return stackCreatedAtMs === undefined ? assigned : { ...assigned, stackCreatedAtMs }
}

/** Returns a copy of the assignments with up-to-date endpoint tables. */
export function withCurrentTables(
  set: NodeAssignmentSet,
  source: NetworkSource,
): NodeAssignmentSet {
  return { ...set, ...networksOf(set.networks.keys(), source) }
}

function networksOf(
  ids: Iterable<string>,
  source: NetworkSource,
): Pick<NodeAssignmentSet, 'networks' | 'peers'> {
  const networks = new Map<string, NetworkTable>()
  const peers: Peers[] = []
  for (const id of ids) {
    const known = source.get(id)
    if (!known) continue
    networks.set(id, known.table)
    peers.push(known.peers)
  }
  return { networks, peers: joinedPeers(peers) }
}

/**
 * Whether the task's container may be running, in which case the task needs its secrets, configs
 * and networks.
 */
export function isLive(task: Task): boolean {
  return !isTerminal(observedState(task))
}
