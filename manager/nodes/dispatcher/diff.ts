import type { Assignments, Config, NetworkTable, Secret, Task } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { EMPTY_SET, type NodeAssignmentSet } from './assignments.ts'
import { changed, removedFrom } from './map-changes.ts'
import type { TablesSince } from './resumption.ts'
import { NO_CHANGES, type TableChangeMessage, type TableChanges } from './table-changes.ts'

/** The changes to one node's assignments. */
export interface AssignmentDiff {
  /**
   * The changes that are specific to this node. Table changes are separate because they are shared
   * with other nodes.
   */
  readonly own: Assignments
  readonly tables: readonly TableChangeMessage[]
}

/** Returns the complete assignments, which are sent in the first message of a session. */
export function completeSet(
  set: NodeAssignmentSet,
  revision: number,
  shared: TableChanges,
): AssignmentDiff {
  const { own, tables } = differenceOf(EMPTY_SET, set, shared)
  return { own: { ...own, complete: true, appliesTo: 0, revision }, tables }
}

/** The endpoint tables that an agent has retained from its previous session. */
export interface RetainedTables {
  /** IDs of the networks for which the agent has tables. */
  readonly networks: ReadonlySet<string>
  readonly since: TablesSince
}

/**
 * Like completeSet(), but for an agent that already has some endpoint tables. For those tables,
 * only the changes are sent.
 */
export function resumedSet(
  set: NodeAssignmentSet,
  revision: number,
  shared: TableChanges,
  { networks, since }: RetainedTables,
): AssignmentDiff {
  const { own } = differenceOf(EMPTY_SET, { ...set, networks: EMPTY_SET.networks }, shared)
  const tables = [...set.networks.values()].map(table =>
    networks.has(table.networkId) ? since.change(table) : shared.between(undefined, table),
  )
  return { own: { ...own, complete: true, keepsTables: true, appliesTo: 0, revision }, tables }
}

/**
 * Returns the changes from `before` to `after`, or undefined if there is nothing to send. A task is
 * not resent if only its status changed, because the agent itself reported that status.
 */
export function difference(
  before: NodeAssignmentSet,
  after: NodeAssignmentSet,
  appliesTo: number,
  revision: number,
  shared: TableChanges,
): AssignmentDiff | undefined {
  const { own, tables } = differenceOf(before, after, shared)
  const lists = Object.values(own).filter(value => Array.isArray(value))
  if (tables.length === 0 && lists.every(list => list.length === 0)) return undefined
  return { own: { ...own, appliesTo, revision }, tables }
}

/** Returns a message without changes of its own, to which a change of routes can be added. */
export function emptyDifference(appliesTo: number, revision: number): AssignmentDiff {
  return { own: { ...NO_CHANGES, appliesTo, revision }, tables: [] }
}

/** Combines the node-specific changes and the table changes into one message. */
export function assignmentsOf({ own, tables }: AssignmentDiff): Assignments {
  if (tables.length === 0) return own
  const changes = tables.map(({ message }) => message.assignments)
  return {
    ...own,
    networks: changes.flatMap(({ networks }) => networks),
    frames: changes.flatMap(({ frames }) => frames),
    endpoints: changes.flatMap(({ endpoints }) => endpoints),
    patches: changes.flatMap(({ patches }) => patches),
    sums: changes.flatMap(({ sums }) => sums),
  }
}

function differenceOf(
  before: NodeAssignmentSet,
  after: NodeAssignmentSet,
  shared: TableChanges,
): AssignmentDiff {
  const tasks = changed(before.tasks, after.tasks, sameTask)
  const secrets = changed(before.secrets, after.secrets, sameVersion)
  const configs = changed(before.configs, after.configs, sameVersion)
  // Unchanged peers keep their object identity, so no deep comparison is needed.
  const peers = changed(before.peers, after.peers, () => false)
  const own = {
    ...NO_CHANGES,
    tasks: tasks.put,
    removedTasks: tasks.removed,
    secrets: secrets.put,
    removedSecrets: secrets.removed,
    configs: configs.put,
    removedConfigs: configs.removed,
    removedNetworks: removedFrom(before.networks, after.networks),
    peers: peers.put,
    removedPeers: peers.removed,
  }
  return { own, tables: diffTables(before.networks, after.networks, shared) }
}

function sameVersion(a: Secret | Config, b: Secret | Config): boolean {
  return a.meta?.version === b.meta?.version
}

/**
 * Returns whether two versions of a task agree on the fields that managers may change after the
 * task is assigned.
 */
function sameTask(a: Task, b: Task): boolean {
  return (
    a.desiredState === b.desiredState &&
    a.startAfterMs === b.startAfterMs &&
    a.leaving?.withdrawnAtMs === b.leaving?.withdrawnAtMs &&
    a.specVersion === b.specVersion &&
    a.spared === b.spared &&
    a.priority === b.priority &&
    a.storage?.keepsVolumes === b.storage?.keepsVolumes &&
    equal(a.networks, b.networks) &&
    equal(a.endpoint, b.endpoint)
  )
}

function diffTables(
  before: ReadonlyMap<string, NetworkTable>,
  after: ReadonlyMap<string, NetworkTable>,
  shared: TableChanges,
): readonly TableChangeMessage[] {
  const changes: TableChangeMessage[] = []
  for (const [id, table] of after) {
    const old = before.get(id)
    if (old !== table) changes.push(shared.between(old, table))
  }
  return changes
}
