// What the console's form and its back end both need to replace a standalone container.
import type { StandaloneContainer, StandaloneContainerSpec } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { asObject } from '../../../runtime/json.ts'
import { specName } from '../../kinds/object-names.ts'
import { type Json, omitEmpty } from '../json.ts'

/** @throws StatusError FailedPrecondition */
export function requireReplaceable(container: StandaloneContainer | null): StandaloneContainerSpec {
  const spec = container?.spec
  if (!spec)
    throw new StatusError(
      'FailedPrecondition',
      'this container belongs to a service; edit the service',
    )
  const reason = spec.autoRemove
    ? 'it was started with --rm, so it could not be restored if the new container failed'
    : spec.files.length > 0 && 'it mounts files from the host where it was created'
  if (!reason) return spec
  throw new StatusError(
    'FailedPrecondition',
    `${specName(spec)} cannot be edited here: ${reason}; recreate it with docker run`,
  )
}

export const endpointsOf = (body: Json): Json =>
  asObject(asObject(body['NetworkingConfig'])['EndpointsConfig'])

/** Includes the networks that were connected after the container was created. */
export function currentEndpoints(body: Json, inspected: Json): Json {
  const networks = asObject(asObject(inspected['NetworkSettings'])['Networks'])
  return Object.fromEntries(
    Object.entries(networks).map(([name, endpoint]) => {
      const { Aliases, Links, IPAMConfig, DriverOpts, GwPriority } = asObject(endpoint)
      const { MacAddress } = asObject(endpointsOf(body)[name])
      return [name, omitEmpty({ Aliases, Links, IPAMConfig, DriverOpts, GwPriority, MacAddress })]
    }),
  )
}
