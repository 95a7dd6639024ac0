import { keys } from '../key-support.ts'
import type { ComposeExtension } from './extension.ts'

const KEYS = keys('min max cpus requests suspended')
const UINT32_MAX = 2 ** 32 - 1

/** The range of the replica count, and the load per task that the autoscaler aims for. */
export const autoscale: ComposeExtension = {
  keys: { autoscale: KEYS },
  read(value, spec) {
    value.only(KEYS)
    return {
      ...spec,
      autoscale: {
        min: value.get('min')?.integer(1, UINT32_MAX) ?? 1,
        max: value.get('max')?.integer(1, UINT32_MAX) ?? value.fail('"max" is required'),
        cpus: value.get('cpus')?.number() ?? 0,
        requests: value.get('requests')?.integer(1, UINT32_MAX) ?? 0,
        suspended: value.get('suspended')?.boolean() ?? false,
      },
    }
  },
  write: ({ autoscale }) =>
    autoscale && {
      min: autoscale.min,
      max: autoscale.max,
      cpus: autoscale.cpus || undefined,
      requests: autoscale.requests || undefined,
      suspended: autoscale.suspended || undefined,
    },
}
