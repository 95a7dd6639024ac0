import {
  GROUP_LABEL,
  GROUP_LIMIT_LABEL,
  GROUP_LIMIT_MAX,
  GROUP_NAME,
  NO_GROUP,
} from '../../group/settings.ts'
import { keys } from '../key-support.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { ComposeExtension } from './extension.ts'

const KEYS = keys('name max_unavailable')

/** The service's group: a name, `false`, or a mapping with `name` and `max_unavailable`. */
export const group: ComposeExtension = {
  keys: { group: KEYS },
  read(value, spec) {
    const name = value.isMap ? value.only(KEYS).get('name') : value
    const limit = value.isMap ? value.get('max_unavailable') : undefined
    const labels = {
      ...spec.annotations?.labels,
      ...(name && { [GROUP_LABEL]: nameIn(name) }),
      ...(limit && { [GROUP_LIMIT_LABEL]: String(limit.integer(1, GROUP_LIMIT_MAX)) }),
    }
    return { ...spec, annotations: { ...spec.annotations, labels } }
  },
  // The labels are exported.
  write: () => undefined,
}

function nameIn(value: ComposeReader): string {
  const name = value.text()
  if (/^(?:false|no|off|none)$/i.test(name)) return NO_GROUP
  if (GROUP_NAME.test(name) && !/^(?:true|yes|on|\d+)$/i.test(name)) return name
  return value.fail('must be a name such as etcd, false, or a mapping with max_unavailable')
}
