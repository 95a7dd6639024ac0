import type { ContainerSpec } from '../../../proto/index.ts'
import { hasCode, messageOf, StatusError } from '../../../runtime/errors.ts'
import type { ContainerCreateResult, EngineAdapter } from './adapter.ts'
import type { LogRotation } from './log-rotation.ts'
import { type TimeZoneDeps, withoutMissingTimeZone } from './time-zone.ts'

export interface ContainerCreateDeps extends TimeZoneDeps {
  readonly adapter: EngineAdapter
  /** If undefined, containers get the engine's log settings. */
  readonly logRotation?: Pick<LogRotation, 'apply' | 'prefetch'> | undefined
}

/**
 * Creates the container of a task whose image has just been provided.
 * @throws StatusError Aborted if the image has been removed since, so that the task fetches it
 * again
 */
export async function createContainer(
  deps: ContainerCreateDeps,
  name: string,
  requested: object,
  { platform }: ContainerSpec,
): Promise<ContainerCreateResult> {
  const { adapter, logRotation } = deps
  const body = await withoutMissingTimeZone(deps, requested)
  try {
    return await adapter.create(name, (await logRotation?.apply(body, platform)) ?? body, platform)
  } catch (cause) {
    if (!hasCode(cause, 'NotFound') || !/no such image/i.test(messageOf(cause))) throw cause
    throw new StatusError('Aborted', messageOf(cause), { cause })
  }
}
