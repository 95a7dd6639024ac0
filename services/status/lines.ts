// Folds problems into the lines that `skein status` and the console display: one for each cause.
import type { Problem } from '../../proto/index.ts'

export interface ProblemLine extends Problem {
  readonly effects: readonly Problem[]
}

export function problemKey({ code, id }: Pick<Problem, 'code' | 'id'>): string {
  return `${code}/${id}`
}

/**
 * A problem whose cause is not in the list has its own line.
 * @param problems critical ones first
 */
export function problemLines(problems: readonly Problem[]): readonly ProblemLine[] {
  const byKey = new Map(problems.map(each => [problemKey(each), each]))
  const rootOf = (problem: Problem, seen: readonly Problem[]): Problem => {
    const cause = byKey.get(problem.cause ?? '')
    return cause && !seen.includes(problem) ? rootOf(cause, [...seen, problem]) : problem
  }
  return [...Map.groupBy(problems, each => rootOf(each, []))].map(([root, group]) => ({
    ...root,
    severity: group.some(each => each.severity === 'critical') ? 'critical' : root.severity,
    effects: group.filter(each => each !== root),
  }))
}
