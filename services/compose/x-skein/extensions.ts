// The keys under a service's `x-skein:` section. docs/contributing/add-a-compose-key.md describes
// how to add one.
import type { ServiceSpec, ServiceSpecInit } from '../../../proto/index.ts'
import type { ComposeContext } from '../context.ts'
import { keys } from '../key-support.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { WriteContext } from '../write/context.ts'
import { addresses } from './addresses.ts'
import { autoscale } from './autoscale.ts'
import { canary } from './canary.ts'
import { bundles, directories, writableConfigs } from './carried-files.ts'
import { allowCiphertext } from './ciphertext.ts'
import type { ComposeExtension } from './extension.ts'
import { after, before } from './hooks.ts'
import { maxConcurrent } from './max-concurrent.ts'
import { placementStrategy } from './placement-strategy.ts'
import { rebalance } from './rebalance.ts'
import { routes } from './routes.ts'
import { schedule } from './schedule.ts'
import { volumes } from './volumes.ts'
import { waitLimit } from './wait-limit.ts'
import { group } from './group.ts'
import { composeFields, fieldsOf } from '../../spec/field-table.ts'
import { SERVICE_FIELDS } from '../../spec/service-fields.ts'

const CUSTOM: Readonly<Record<string, ComposeExtension>> = {
  addresses,
  after,
  allow_ciphertext: allowCiphertext,
  autoscale,
  before,
  bundles,
  canary,
  directories,
  group,
  max_concurrent: maxConcurrent,
  placement_strategy: placementStrategy,
  rebalance,
  routes,
  schedule,
  volumes,
  wait_limit: waitLimit,
  writable_configs: writableConfigs,
}

/** The keys of the service's scalar fields. */
const SCALARS = fieldsOf(SERVICE_FIELDS).flatMap(([name, { kind, compose }]) => {
  if (compose === undefined) return []
  const extension: ComposeExtension = {
    read: (value, spec) => ({ ...spec, [name]: kind.compose?.(value) }),
    write: spec => composeFields(SERVICE_FIELDS, spec)[compose],
  }
  return [[compose, extension] as const]
})

/** In alphabetical order, in which the keys are read and written. */
export const EXTENSIONS: Readonly<Record<string, ComposeExtension>> = Object.fromEntries(
  [...Object.entries(CUSTOM), ...SCALARS].toSorted(([a], [b]) => (a < b ? -1 : 1)),
)

export const EXTENSION_KEYS = keys(Object.keys(EXTENSIONS).join(' '))

/** Adds the `x-skein:` settings to the spec that was built from the service's other keys. */
export function withExtensions(
  spec: ServiceSpecInit,
  service: ComposeReader,
  context: ComposeContext,
): ServiceSpecInit {
  const given = service.get('x-skein')?.only(EXTENSION_KEYS)
  return Object.entries(EXTENSIONS).reduce((before, [key, { read }]) => {
    const value = given?.get(key)
    return value?.attempt(before, () => read(value, before, context, service)) ?? before
  }, spec)
}

/** Builds the `x-skein:` section for a stored spec. */
export function extensionsOf(
  spec: ServiceSpec,
  context: WriteContext,
): Readonly<Record<string, unknown>> {
  return Object.fromEntries(
    Object.entries(EXTENSIONS).map(([key, { write }]) => [key, write(spec, context) ?? undefined]),
  )
}
