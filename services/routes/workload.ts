// Which workloads can have routes.
import type { ServiceSpec, WebRoute } from '../../proto/index.ts'
import { serviceOfMode } from '../service/joined.ts'
import type { FailValidation } from '../spec/check.ts'
import { routePortsOf } from './servers.ts'
import { validateRoutes } from './validate.ts'
import { isJob } from '../service/service.ts'

export interface RoutableWorkload {
  readonly routes: readonly WebRoute[]
  readonly isJob: boolean
  /** `host`, `none`, another workload's network, or '' if the workload has its own. */
  readonly networkMode: string
}

export function validateServiceRoutes(spec: ServiceSpec, fail: FailValidation): void {
  const networkMode = spec.task?.container?.networkMode ?? ''
  validateWorkloadRoutes({ routes: spec.routes, isJob: isJob(spec), networkMode }, fail)
}

/** Validates the routes of a service or container, and that the proxy can reach its tasks. */
export function validateWorkloadRoutes(workload: RoutableWorkload, fail: FailValidation): void {
  const { routes, networkMode } = workload
  validateRoutes(routes, 'routes', fail)
  if (workload.isJob && routes.length > 0)
    fail('routes', 'a job cannot have routes; use a replicated or global service')
  if (networkMode === '' || routePortsOf(routes).length === 0) return
  const isJoined = serviceOfMode(networkMode) !== undefined || networkMode.startsWith('container:')
  const remedy = isJoined
    ? 'put the routes on the service or container whose network it joins'
    : 'remove the network mode or the routes'
  fail('routes', `the proxy cannot reach tasks with network mode ${networkMode}; ${remedy}`)
}
