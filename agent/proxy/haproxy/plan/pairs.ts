// HAProxy gets each backend of a plan twice, with the same servers: under the backend's own name
// for safe methods, and as a twin for all other methods. Only the twin has the Lua filter of
// unanswered.ts, which HAProxy attaches to every request of a backend that declares it.
import { memoized } from '../../../../runtime/collections.ts'
import type { HaproxyPlan } from '../types.ts'

export const TWIN_SUFFIX = '.unsafe'
/** In a backend's rules, the name under which the plan and its maps list that backend. */
export const PLANNED_NAME = 'be_name,field(1,.)'

/** Returns the names of a planned backend in HAProxy. */
export function pairOf(backend: string): readonly [safe: string, twin: string] {
  return [backend, backend + TWIN_SUFFIX]
}

/** Returns the planned backend to which a name in HAProxy belongs. */
export function plannedName(name: string): string {
  return name.endsWith(TWIN_SUFFIX) ? name.slice(0, -TWIN_SUFFIX.length) : name
}

/**
 * Returns the plan's backends by their names in HAProxy. The names are read from the configuration,
 * because a worker that cannot be reloaded keeps the backends with which it was started.
 */
export const declaredBackends = memoized(
  ({ config, backends }: HaproxyPlan): HaproxyPlan['backends'] =>
    new Map(
      config.matchAll(/^backend (\S+)/gm).flatMap(([, name = '']) => {
        const backend = backends.get(plannedName(name))
        return backend ? [[name, backend] as const] : []
      }),
    ),
)
