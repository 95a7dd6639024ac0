import type { Service } from '../../proto/index.ts'

/** Priorities range from -PRIORITY_MAX to PRIORITY_MAX. */
export const PRIORITY_MAX = 1_000_000

/** The priority of all of a service's tasks, including those of earlier revisions. */
export function priorityOf(service: Service | undefined): number {
  return service?.spec?.priority ?? 0
}
