// Checks whether a node's engine is suitable for a cluster. The check runs when the node
// initializes or joins a cluster, because rejecting the engine later would orphan its containers.
import type { Clock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { queryEngine } from './http.ts'

/** The fields that are read from GET /version and GET /info. */
export interface EngineDescription {
  readonly Components?: readonly { readonly Name?: string; readonly Version?: string }[] | null
  readonly Version?: string
  readonly LiveRestoreEnabled?: boolean
  readonly MemoryLimit?: boolean
  readonly Swarm?: { readonly LocalNodeState?: string } | null
  readonly OSType?: string
  readonly OperatingSystem?: string
  readonly DockerRootDir?: string
  readonly SecurityOptions?: readonly string[] | null
}

/**
 * Returns the reason why the agent cannot run the cluster's networks and tasks on an engine, or
 * undefined if it can.
 */
export function unsupportedReason({
  Components: components,
  OSType: os = 'linux',
  SecurityOptions: options,
}: EngineDescription): string | undefined {
  const podman = components?.find(({ Name: name }) => name?.startsWith('Podman'))
  if (podman)
    return `the engine is Podman ${podman.Version}, whose networks cannot span hosts; install Docker Engine 20.10 or later, or specify its socket with --engine-socket`
  if (os !== 'linux') return `the engine runs ${os} containers, but Linux containers are required`
  if (options?.some(option => option.startsWith('name=rootless')))
    return 'rootless Docker Engine is not supported because its container networks are not reachable from the host; use --engine-socket to specify an engine that runs as root'
  return undefined
}

/**
 * Throws if the Docker Engine is unsupported. An unresponsive engine is left to the host checks,
 * which can be skipped, because a manager does not need an engine.
 * @throws StatusError FailedPrecondition with the reason and the remedy
 */
export async function requireSupportedEngine(socketPath: string, clock: Clock): Promise<void> {
  const description = await describeEngine(socketPath, clock).catch(() => undefined)
  const reason = description && unsupportedReason(description)
  if (reason !== undefined) throw new StatusError('FailedPrecondition', reason)
}

/** @throws Error when the engine does not respond */
export async function describeEngine(
  socketPath: string,
  clock: Clock,
  limitMs?: number,
): Promise<EngineDescription> {
  const queries = ['/info', '/version'].map(path => queryEngine(socketPath, clock, path, limitMs))
  const [info, version] = (await Promise.all(queries)) as EngineDescription[]
  return { ...info, ...version }
}
