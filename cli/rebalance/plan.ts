// Formats the planned and in-progress task moves for a rebalance.
import type { PlannedMove, RebalanceResponse, StayingTask } from '../../proto/index.ts'
import type { NodeNameLookup } from '../model/lookup.ts'
import { width } from '../output/table.ts'

/**
 * Returns one line per move and one per task that stays on an overloaded node, or a single line if
 * there is nothing to do.
 */
export function planLines(plan: RebalanceResponse, names: NodeNameLookup): readonly string[] {
  const { moves, underWay, staying } = plan
  const rows = [
    ...underWay.map(move => [move.name, `already moving: ${moveText(move, names)}`] as const),
    ...moves.map(move => [move.name, moveText(move, names)] as const),
    ...staying.map(task => [task.name, stayText(task, names)] as const),
  ]
  if (rows.length === 0) return ['nothing to move: the tasks are spread evenly']
  const widest = Math.max(...rows.map(([name]) => width(name)))
  return rows.map(([name, text]) => `${name}${' '.repeat(widest - width(name))}  ${text}`)
}

/** Converts a plan for `--format json`. See docs/reference/json-output.md. */
export function planReport(plan: RebalanceResponse, names: NodeNameLookup): object {
  const moveReport = (move: PlannedMove): object => ({
    Task: move.name,
    TaskID: move.taskId,
    From: names.of(move.fromNodeId),
    To: names.of(move.toNodeId),
    Reason: move.reason,
  })
  return {
    Moves: plan.moves.map(moveReport),
    InProgress: plan.underWay.map(moveReport),
    Staying: plan.staying.map(({ name, taskId, nodeId, reason }) => ({
      Task: name,
      TaskID: taskId,
      Node: names.of(nodeId),
      Reason: reason,
    })),
  }
}

/** Formats a move, e.g. `n1 → n3: n1 has 4 tasks of web, n3 has 1`. */
export function moveText(move: PlannedMove, names: NodeNameLookup): string {
  return `${names.of(move.fromNodeId)} → ${names.of(move.toNodeId)}: ${move.reason}`
}

function stayText({ nodeId, reason }: StayingTask, names: NodeNameLookup): string {
  return `stays on ${names.of(nodeId)}: ${reason}`
}
