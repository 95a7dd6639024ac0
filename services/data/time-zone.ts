// Read-only mounts of the host's time zone. They need no host access and do not affect placement,
// because a node that lacks one of the files omits its mount.
import { type Mount, MountType } from '../../proto/index.ts'
import { asObject } from '../../runtime/json.ts'

const TIME_ZONE_FILES: readonly string[] = ['/etc/localtime', '/etc/timezone']

export function isTimeZoneMount({
  type,
  source,
  readOnly,
  bindPropagation,
}: Pick<Mount, 'type' | 'source' | 'readOnly'> & Partial<Mount>): boolean {
  return !bindPropagation && type === MountType.BIND && readOnly && TIME_ZONE_FILES.includes(source)
}

/**
 * Returns the time zone file that an item of Docker's `Binds` or `Mounts` mounts read-only. An item
 * with other options does not qualify: `Z`, for example, relabels the host's file.
 */
export function timeZoneFileOf(item: unknown): string | undefined {
  const source =
    typeof item === 'string' ? /^([^:]+):[^:]+:ro$/.exec(item)?.[1] : readOnlySource(item)
  return TIME_ZONE_FILES.find(path => path === source)
}

/** If the path is a time zone file, describes its mount's host access and how to avoid it. */
export function timeZoneHostAccess(source: unknown): string | undefined {
  const file = TIME_ZONE_FILES.find(path => path === source)
  return file && `host path ${file}, which is allowed if mounted read-only with just ":ro"`
}

function readOnlySource(item: unknown): unknown {
  const { Type, Source, ReadOnly, BindOptions, Target: _target, ...rest } = asObject(item)
  const { CreateMountpoint: _creates, ...options } = asObject(BindOptions)
  const hasOptions = [rest, options].flatMap(Object.values).some(Boolean)
  return Type === 'bind' && ReadOnly === true && !hasOptions ? Source : undefined
}
