import type { ListRoutesResponse } from '../../proto/index.ts'
import { namesText } from '../../services/format/counted.ts'

const PAUSE_MS = 3_000
/** For very long lists, this limits polling to 100 routes per second. */
const PAUSE_PER_ROUTE_MS = 10

export const DNS_LABELS: Readonly<Record<string, string>> = {
  here: 'points here',
  elsewhere: 'points elsewhere',
  missing: 'no record',
}

export interface RouteFinding {
  /** The routes or nodes that have the problem. */
  readonly subjects: string
  readonly reason: string
  readonly next: string
}

/** Returns the pause between two requests for a list of routes. */
export function routePauseMs(routes: number): number {
  return Math.max(PAUSE_MS, PAUSE_PER_ROUTE_MS * routes)
}

/** Lists each distinct problem of the nodes and routes once. */
export function routeFindings({ routes, nodes }: ListRoutesResponse): readonly RouteFinding[] {
  const ofNodes = nodes.flatMap(({ name, state, problem: reason, next }) =>
    reason === '' || state === 'excluded' ? [] : [{ name, reason, next }],
  )
  // A route's problem with the nodes only repeats a node's own problem, if there is one.
  const ofRoutes = routes.flatMap(({ id: name, state, problems }) =>
    problems
      .filter(({ part }) => part !== 'tasks' || state !== 'stopped')
      .filter(({ part }) => part !== 'nodes' || ofNodes.length === 0)
      .map(({ reason, next }) => ({ name, reason, next })),
  )
  return [...Map.groupBy([...ofNodes, ...ofRoutes], ({ reason }) => reason)].map(
    ([reason, alike]) => {
      const subjects = namesText(alike.map(({ name }) => name))
      return { subjects, reason, next: alike[0]?.next ?? '' }
    },
  )
}
