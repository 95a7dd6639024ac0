import type { ContainerSpec } from '../../../proto/index.ts'
import { hasCode, messageOf, StatusError } from '../../../runtime/errors.ts'
import { asObject } from '../../../runtime/json.ts'
import { capCpuLimit } from '../../../services/docker/containers/cpu-limit.ts'
import type { ContainerCreateResult, EngineAdapter } from './adapter.ts'
import type { LogRotation } from './log-rotation.ts'
import { type TimeZoneDeps, withoutMissingTimeZone } from './time-zone.ts'
import { requireRestrictions } from './restrictions.ts'

export interface ContainerCreateDeps extends TimeZoneDeps {
  readonly adapter: EngineAdapter
  /** If undefined, containers get the engine's log settings. */
  readonly logRotation?: Pick<LogRotation, 'apply'> | undefined
  /** The CPU capacity of the engine's host. */
  nanoCpus(): Promise<number>
  apiVersion(): Promise<string>
}

/**
 * Creates the container of a task whose image has just been provided.
 * @throws StatusError Aborted if the image has been removed since, so that the task fetches it
 * again; InvalidArgument if the engine would ignore a restriction
 */
export async function createContainer(
  deps: ContainerCreateDeps,
  name: string,
  requested: object,
  { platform }: ContainerSpec,
): Promise<ContainerCreateResult> {
  const { adapter, logRotation } = deps
  requireRestrictions(requested, await deps.apiVersion())
  const given = asObject(await withoutMissingTimeZone(deps, requested))
  const host = asObject(given['HostConfig'])
  const { resources, warnings } = capCpuLimit(host, host['NanoCpus'] ? await deps.nanoCpus() : 0)
  const body = { ...given, HostConfig: resources }
  try {
    const rotated = (await logRotation?.apply(body, platform)) ?? body
    const created = await adapter.create(name, rotated, platform)
    return { ...created, Warnings: [...warnings, ...(created.Warnings ?? [])] }
  } catch (cause) {
    if (!hasCode(cause, 'NotFound') || !/no such image/i.test(messageOf(cause))) throw cause
    throw new StatusError('Aborted', messageOf(cause), { cause })
  }
}
