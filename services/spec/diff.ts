import type { ServiceSpec, TaskSpec } from '../../proto/index.ts'
import { HIDDEN, hidden, redacted } from '../fields/field.ts'
import { SERVICE_SPEC } from '../fields/specs.ts'
import { withoutLiveFiles } from '../model/live-files.ts'
import { equal } from '../../runtime/equal.ts'
import { withEnumNames } from './enum-fields.ts'
import { withoutBindVolumes, withPlainBinds } from '../model/bound-volume.ts'
import { hasSamePorts } from '../routes/servers.ts'
import { routeId } from '../routes/identity.ts'
import { isObject } from '../../runtime/json.ts'
import { omitEmpty } from '../docker/json.ts'

/**
 * A field that differs between two specs. `before` or `after` is undefined if that spec does not
 * have the field. Enum values are given by name.
 */
export interface SpecChange {
  /** Path such as `task.container.env[2]` or `routes[shop.example.com/api].port`. */
  readonly path: string
  readonly before: unknown
  readonly after: unknown
}

/**
 * Compares two specs field by field, in field order. Changed credentials are reported without their
 * values. If `hidesValues` is set, hidden fields are also reported without their values.
 */
export function diffSpecs(
  before: ServiceSpec,
  after: ServiceSpec,
  hidesValues = false,
): readonly SpecChange[] {
  const shown = hidesValues ? hidden : redacted
  const changes: SpecChange[] = []
  const [from, to] = [withPlainBinds(before), withPlainBinds(after)]
  const [had, has] = [from, to].map(spec => withKeyedRoutes(shown(SERVICE_SPEC, spec)))
  collect('', [withKeyedRoutes(from), withKeyedRoutes(to)], [had, has], changes)
  return changes
}

/** Formats a change for display, e.g. `task.container.image: nginx:1 → nginx:2`. */
export function describeChange({ path, before, after }: SpecChange): string {
  const show = path.startsWith('routes[') ? withoutDefaults : textOf
  if (before === undefined || before === null) return `${path}: + ${show(after)}`
  if (after === undefined || after === null) return `${path}: - ${show(before)}`
  return `${path}: ${show(before)} → ${show(after)}`
}

/**
 * Whether the change replaces running tasks. If only the placement changed, some tasks may keep
 * running. Changing the registry credentials or the pull policy replaces no running task.
 */
export function replacesTasks(before: ServiceSpec, after: ServiceSpec): boolean {
  const [had, has] = [before.task, after.task].map(
    task => task && withoutPull(withoutBindVolumes(withoutLiveFiles(task))),
  )
  return !equal(had, has) || !hasSamePorts(before, after)
}

function withoutPull(task: TaskSpec): TaskSpec {
  return task.container ? { ...task, container: { ...task.container, pull: null } } : task
}

type Pair = readonly [before: unknown, after: unknown]

/** Routes are compared by ID, because their order has no effect. */
function withKeyedRoutes(spec: ServiceSpec): object {
  return { ...spec, routes: Object.fromEntries(spec.routes.map(route => [routeId(route), route])) }
}

function collect(path: string, [before, after]: Pair, shown: Pair, changes: SpecChange[]): void {
  if (equal(before, after)) return
  if (
    !isContainer(before) ||
    !isContainer(after) ||
    Array.isArray(before) !== Array.isArray(after)
  ) {
    const [had, has] = shown.map(value => withEnumNames(path, value))
    changes.push(
      equal(had, has)
        ? { path, before: had || HIDDEN, after: '(changed)' }
        : { path, before: had, after: has },
    )
    return
  }
  const [had, has] = shown as readonly [typeof before, typeof after]
  for (const key of new Set([...Object.keys(before), ...Object.keys(after)])) {
    const step =
      Array.isArray(before) || path === 'routes' ? `[${key}]` : path === '' ? key : `.${key}`
    collect(`${path}${step}`, [before[key], after[key]], [had[key], has[key]], changes)
  }
}

function isContainer(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}

/** Most of a route's many fields are unset. */
function withoutDefaults(value: unknown): string {
  return textOf(isObject(value) ? omitEmpty(value) : value)
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value)
}
