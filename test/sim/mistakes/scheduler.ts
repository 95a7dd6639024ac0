import { edit, type Mistake } from './mistake.ts'

/** Bugs to inject into the scheduler. */
export const SCHEDULER: readonly Mistake[] = [
  {
    name: 'a resource reservation is not recorded',
    scenario: 'placement-limits',
    reports: /its tasks reserve/,
    edits: [
      edit(
        'manager/scheduler/node-info.ts',
        'if (occupant.holds) {\n      this.#hold(occupant.held)',
        'if (occupant.holds) {',
      ),
    ],
  },
  {
    name: 'the capacity that an eviction frees goes back to its victim',
    scenario: 'evictions',
    reports: /eviction cycle/,
    edits: [
      edit(
        'manager/scheduler/priority/held-places.ts',
        'of ordered) {',
        "of ordered.filter(({ kind }) => kind !== 'claim')) {",
      ),
      edit('manager/scheduler/place-all.ts', '=> b - a)', '=> a - b)'),
    ],
  },
  {
    name: 'a restarting task holds no place',
    scenario: 'evictions',
    reports: /takes the place of/,
    edits: [
      edit(
        'manager/scheduler/priority/place.ts',
        ': restartPlace(service, tasks, next)',
        ': undefined',
      ),
    ],
  },
  {
    name: 'tasks of equal priority evict each other',
    scenario: 'evictions',
    reports: /not of lower priority/,
    edits: [
      edit(
        'manager/scheduler/priority/plan.ts',
        'view.priorityOf(other) < priority',
        'view.priorityOf(other) <= priority',
      ),
      // Without this edit, the transaction would reject the eviction.
      edit(
        'manager/scheduler/priority/evictions.ts',
        'priorityOf(service) < priority',
        'priorityOf(service) <= priority',
      ),
    ],
  },
  {
    name: 'a task is evicted for no other task',
    scenario: 'priorities',
    reports: /is stopped, although no user asked for it/,
    edits: [
      edit('manager/scheduler/priority/evictions.ts', 'forTaskId: evictor.id', "forTaskId: ''"),
    ],
  },
  {
    name: 'a constraint is ignored',
    scenario: 'placement-limits',
    reports: /which does not satisfy/,
    edits: [
      edit(
        'manager/scheduler/filters/node-filters.ts',
        'create: constraints,',
        'create: () => undefined,',
      ),
    ],
  },
  {
    name: 'tasks are assigned to a drained node',
    scenario: 'drain',
    reports: /which takes no tasks/,
    edits: [
      edit(
        'manager/scheduler/node-info.ts',
        'this.node.status?.state === NodeState.NODE_READY && availability === NodeAvailability.ACTIVE',
        'this.node.status?.state === NodeState.NODE_READY && availability !== undefined',
      ),
      edit(
        'manager/scheduler/write-placement.ts',
        "isPending(current) && acceptsTasks(tx.get('node', nodeId))",
        'isPending(current)',
      ),
    ],
  },
  {
    name: 'a node exceeds the maximum replicas per node by one',
    scenario: 'placement-limits',
    reports: /beside 1, not 1 in all/,
    edits: [
      edit(
        'manager/scheduler/filters/capacity-filters.ts',
        'return count < limit',
        'return count <= limit',
      ),
    ],
  },
  {
    name: 'a host port is assigned twice on one node',
    scenario: 'placement-limits',
    reports: /its tasks bind ports/,
    edits: [
      edit(
        'manager/scheduler/filters/capacity-filters.ts',
        'create: hostPorts,',
        'create: () => undefined,',
      ),
    ],
  },
  {
    name: 'a device is assigned to two tasks',
    scenario: 'placement-limits',
    reports: /gpu .* is held by tasks/,
    edits: [
      edit(
        'manager/scheduler/node-info.ts',
        'if (held.generic.length > 0) this.freeGeneric = subtractGeneric(this.freeGeneric, held.generic)',
        '',
      ),
    ],
  },
  {
    name: 'pending tasks are not retried when resources are freed',
    scenario: 'freed-resources',
    reports: /waits .* but could run on/,
    edits: [
      edit(
        'manager/scheduler/waiting.ts',
        'if (canRunGroup(info, lot)) this.#wakeLot(lot)',
        'canRunGroup(info, lot)',
      ),
      // Without this edit, the full resync that runs every minute would hide the bug.
      edit('manager/controller/reconciler.ts', 'RESYNC_MS = 60_000', 'RESYNC_MS = 6_000_000'),
    ],
  },
  {
    name: 'a task is scheduled on a node that does not have its volume data',
    scenario: 'drained-volume',
    reports: /has copies on|finds volume .* empty/,
    edits: [
      edit(
        'manager/scheduler/filters/capacity-filters.ts',
        'create: volumeFilter,',
        'create: () => undefined,',
      ),
      // Without this edit, the transaction would reject the placement.
      edit(
        'manager/scheduler/write-placement.ts',
        '!volumesAllow(tx, current, nodeId, volumes)',
        'false',
      ),
    ],
  },
]
