// Pure functions that verify an "unhealthy" status against the probe results. The engine marks a
// container as unhealthy when it is paused, and leaves that status in place after unpausing until a
// probe succeeds. If the probes fail instead, the engine emits no event.
import type Dockerode from 'dockerode'
import type { Observation } from '../types.ts'
import { healthOf } from './failure.ts'

/** The engine's default for the number of failed probes that make a container unhealthy. */
const DEFAULT_RETRIES = 3
const NS_PER_MS = 1e6
/**
 * runc cannot start a probe once the container's working directory has been deleted on the host.
 * That says nothing about the application, which may now have the only copy of its data in memory.
 */
const DELETED_DIRECTORY = /^OCI runtime exec failed: .*current working directory is outside/

type Inspect = Dockerode.ContainerInspectInfo

/**
 * Returns the health status that the container would have if it had never been paused.
 * @param wasHealthy whether an earlier probe is known to have passed; the engine retains only the
 * last five results
 */
export function probedHealth(inspect: Inspect, wasHealthy: boolean): Observation['health'] {
  const status = healthOf(inspect)
  const { Running, Health, StartedAt } = inspect.State
  // The engine does not know about the agent's startup probes.
  if (status === 'starting' && wasHealthy) return 'healthy'
  if (status !== 'unhealthy' || !Running || !Health) return status
  const { Retries = 0, StartPeriod = 0 } = inspect.Config.Healthcheck ?? {}
  const retries = Retries > 0 ? Retries : DEFAULT_RETRIES
  // The engine returns a null health log until the first probe has run.
  const probes = (Health.Log as typeof Health.Log | null) ?? []
  const hasPassed = wasHealthy || probes.some(({ ExitCode }) => ExitCode === 0)
  if (Health.FailingStreak < retries) return hasPassed ? 'healthy' : 'starting'
  if (hasPassed)
    return DELETED_DIRECTORY.test(probes.at(-1)?.Output ?? '') ? 'healthy' : 'unhealthy'
  // After a pause, the engine also counts probes that failed during the health check's start
  // period.
  const periodEndMs = Date.parse(StartedAt) + StartPeriod / NS_PER_MS
  const isInStartPeriod = probes
    .slice(-retries)
    .some(({ Start }) => Date.parse(Start) < periodEndMs)
  return isInStartPeriod ? 'starting' : 'unhealthy'
}

/**
 * Returns the health status to report to the managers, who release dependents by it. It stays
 * "starting" until one of the engine's own probes has passed. Some checks pass seconds before their
 * server listens, and work under Compose only because its first probe comes that late.
 * @param health see probedHealth()
 */
export function confirmedHealth(
  inspect: Inspect,
  health: Observation['health'],
): Observation['health'] {
  return health === 'healthy' && probedHealth(inspect, false) === 'starting' ? 'starting' : health
}
