// Detects that a later update has replaced the change that a command is waiting for.
import type { Service, ServiceSpec } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { withPlainBinds } from '../../services/data/bound-volume.ts'

/**
 * An update that builds on the change, such as a scale or another variable, does not supersede it.
 * @param written the service as the command stored it
 */
export function isSuperseded(written: Service, current: Service): boolean {
  // An automatic rollback leaves no previous spec, and is reported as a failure.
  if (!current.previousSpec || current.meta?.specVersion === written.meta?.specVersion) return false
  return !keepsChange(content(written.previousSpec), content(written.spec), content(current.spec))
}

function content(spec: ServiceSpec | null): unknown {
  if (!spec) return null
  const { task, endpoint, routes } = withPlainBinds(spec)
  return { task: { ...task, forceUpdate: 0 }, endpoint, routes }
}

/** Whether `now` has every difference between `before` and `after`. */
function keepsChange(before: unknown, after: unknown, now: unknown): boolean {
  if (equal(before, after) || equal(after, now)) return true
  if (Array.isArray(after) && Array.isArray(now)) {
    const earlier = Array.isArray(before) ? before : []
    return [...earlier, ...after].every(item =>
      keepsChange(includes(earlier, item), includes(after, item), includes(now, item)),
    )
  }
  if (!isRecord(after) || !isRecord(now)) return false
  const earlier = isRecord(before) ? before : {}
  const keys = Object.keys({ ...earlier, ...after })
  return keys.every(key => keepsChange(earlier[key], after[key], now[key]))
}

function includes(list: readonly unknown[], item: unknown): boolean {
  return list.some(each => equal(each, item))
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}
