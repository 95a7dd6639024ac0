// An engine ignores the fields of a create request that it does not know.
import { StatusError } from '../../../runtime/errors.ts'
import { asList, asObject } from '../../../runtime/json.ts'
import { setsUmask, UMASK_ENGINE } from '../../../services/container/umask.ts'
import { atLeast } from '../../../services/docker/api-compat.ts'

const RECURSIVE_READ_ONLY_API = '1.44'

/** @throws StatusError InvalidArgument if the engine would create a less restricted container */
export function requireRestrictions(body: object, apiVersion: string): void {
  const fail = (setting: string, engine: string): never => {
    throw new StatusError(
      'InvalidArgument',
      `${setting} requires ${engine}; this node's engine has API version ${apiVersion}`,
    )
  }
  const host = asObject(asObject(body)['HostConfig'])
  if (typeof host['Umask'] === 'number' && !setsUmask(apiVersion)) fail('umask', UMASK_ENGINE)
  const isRecursive = (mount: unknown): boolean =>
    asObject(asObject(mount)['BindOptions'])['ReadOnlyForceRecursive'] === true
  if (asList(host['Mounts']).some(isRecursive) && !atLeast(apiVersion, RECURSIVE_READ_ONLY_API))
    fail('a recursively read-only mount', 'Docker Engine 25 or later')
}
