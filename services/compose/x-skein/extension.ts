import type { ServiceSpec, ServiceSpecInit } from '../../../proto/index.ts'
import type { ComposeContext } from '../context.ts'
import type { ComposeKeyTable } from '../key-support.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { WriteContext } from '../write/context.ts'

/**
 * A key under a service's `x-skein:` section, for a setting that the compose format does not have.
 */
export interface ComposeExtension {
  /**
   * The allowed keys for each mapping in the value, indexed by the mapping's path under `x-skein`
   * (such as `rebalance` or `volumes.NAME`). These keys are listed in the manual.
   */
  readonly keys?: Readonly<Record<string, ComposeKeyTable>>
  /** Adds the setting to the spec, which already reflects all other keys of the service. */
  readonly read: (
    value: ComposeReader,
    spec: ServiceSpecInit,
    context: ComposeContext,
    service: ComposeReader,
  ) => ServiceSpecInit
  /**
   * Returns the value to write to a compose file, or undefined if the spec has the default value.
   */
  readonly write: (spec: ServiceSpec, context: WriteContext) => unknown
}
