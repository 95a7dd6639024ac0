// A service's group settings are labels, so that every client and every release preserves them.
import type { ServiceSpec } from '../../proto/index.ts'

export const GROUP_LABEL = 'skein.group'
export const GROUP_LIMIT_LABEL = 'skein.group.max-unavailable'
/** The name with which a service opts out. */
export const NO_GROUP = 'false'
export const GROUP_NAME = /^[A-Za-z0-9][\w.-]{0,62}$/
export const GROUP_LIMIT_MAX = 10_000

export interface GroupSettings {
  readonly name: string | undefined
  readonly maxUnavailable: number | undefined
}

/** Invalid stored values are ignored. */
export function groupSettings(spec: ServiceSpec | null | undefined): GroupSettings {
  const { [GROUP_LABEL]: name = '', [GROUP_LIMIT_LABEL]: limit = '' } =
    spec?.annotations?.labels ?? {}
  const isLimit = /^[1-9]\d*$/.test(limit) && Number(limit) <= GROUP_LIMIT_MAX
  return {
    name: GROUP_NAME.test(name) ? name : undefined,
    maxUnavailable: isLimit ? Number(limit) : undefined,
  }
}
