// Summarizes the states of many objects in a few words.
import type { Problem, RouteStatus } from '../../proto/index.ts'
import { type DisplayState, needsAttention } from './display-state.ts'
import { problemLook } from './problems.ts'

export interface Tally {
  readonly total: number
  /** The most severe state. */
  readonly look: DisplayState
  readonly text: string
}

/** @param healthy the word for an object that works, such as `ready` */
export function tallyOf(states: readonly DisplayState[], healthy: string): Tally {
  const total = states.length
  const troubled = states.filter(needsAttention)
  if (troubled.length > 0) {
    const look = (['failed', 'lost'] as const).find(each => troubled.includes(each)) ?? 'waiting'
    return {
      total,
      look,
      text: `${troubled.length} ${troubled.length === 1 ? 'needs' : 'need'} attention`,
    }
  }
  const running = states.filter(state => state === 'running').length
  if (running === 0)
    return { total, look: 'off', text: total === 0 ? 'none yet' : `none ${healthy}` }
  return { total, look: 'running', text: `${running === total ? 'all' : running} ${healthy}` }
}

/** Returns one state per route. A route needs attention only if the overview lists a problem. */
export function routeStates(
  routes: readonly Pick<RouteStatus, 'id' | 'host' | 'state'>[],
  problems: readonly Pick<Problem, 'code' | 'severity' | 'kind' | 'id'>[],
): readonly DisplayState[] {
  const looks = new Map(problems.map(each => [`${each.kind} ${each.id}`, problemLook(each)]))
  return routes.map(
    ({ id, host, state }) =>
      looks.get(`route ${id}`) ??
      looks.get(`certificate ${host}`) ??
      (state === 'serving' ? 'running' : 'off'),
  )
}
