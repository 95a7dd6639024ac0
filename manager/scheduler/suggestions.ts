import {
  FixKind,
  type FixStep,
  type Node,
  NodeAvailability,
  type Suggestion,
  type Task,
} from '../../proto/index.ts'
import { fixedNodeSpec, fixStep, suggestionOf } from '../../services/status/fix-steps.ts'
import { nodeReference } from '../../services/node/node.ts'
import type { ClusterView } from './cluster-view.ts'
import { type Filter, passesAll } from './filters/filter.ts'
import { filtersFor } from './filters.ts'
import { type SchedulerNodeInfo, PlacedTask } from './node-info.ts'
import { placementOn } from './place.ts'

const SUGGESTIONS_MAX = 3

/**
 * Suggests commands that would make an unschedulable task schedulable. Each suggested change is
 * tested on a copy of the node. If `counting.waiting` lists the service's pending tasks, including
 * this one, each suggestion also reports how many of those tasks the node would accept.
 */
export function suggestions(
  task: Task,
  nodes: readonly SchedulerNodeInfo[],
  filters: readonly Filter[],
  counting?: { readonly view: ClusterView; readonly waiting: readonly Task[] },
): readonly Suggestion[] {
  const found: Suggestion[] = []
  const all = nodes.map(({ node }) => node)
  for (const info of nodes)
    for (const { step, node } of changes(task, info, all)) {
      if (found.length >= SUGGESTIONS_MAX) return found
      const copy = info.changed(node)
      if (!passesAll(filters, copy)) continue
      const wouldPlace = counting ? countAccepted(copy, counting.view, counting.waiting) : 0
      found.push(suggestionOf([step], wouldPlace))
    }
  return found
}

interface Change {
  readonly step: FixStep
  readonly node: SchedulerNodeInfo['node']
}

function changes(task: Task, { node }: SchedulerNodeInfo, all: readonly Node[]): readonly Change[] {
  const { spec } = node
  if (!spec) return []
  const target = { nodeId: node.id, nodeName: nodeReference(node, all) }
  const labelSteps = wantedLabels(task)
    .filter(({ key, value }) => spec.annotations?.labels[key] !== value)
    .map(({ key, value }) =>
      fixStep(FixKind.FIX_LABEL_NODE, { ...target, labelKey: key, labelValue: value }),
    )
  const steps =
    spec.availability === NodeAvailability.ACTIVE
      ? labelSteps
      : [fixStep(FixKind.FIX_ACTIVATE_NODE, target), ...labelSteps]
  return steps.map(step => ({ step, node: { ...node, spec: fixedNodeSpec(spec, step) } }))
}

function wantedLabels(task: Task): readonly { key: string; value: string }[] {
  return (task.spec?.placement?.constraints ?? []).flatMap(text => {
    const match = /^\s*node\.labels\.(\S+?)\s*==\s*(.+?)\s*$/.exec(text)
    return match ? [{ key: match[1] ?? '', value: match[2] ?? '' }] : []
  })
}

/**
 * Counts how many of the pending tasks the node can accept, one after another. Assumes that no
 * other node can run them.
 */
function countAccepted(
  info: SchedulerNodeInfo,
  view: ClusterView,
  waiting: readonly Task[],
): number {
  let count = 0
  for (const task of waiting) {
    if (!passesAll(filtersFor(task, view), info)) continue
    const occupant = new PlacedTask(task)
    occupant.placement = placementOn(task, info)
    info.put(occupant)
    count += 1
  }
  return count
}
