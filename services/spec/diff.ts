import type { ServiceSpec, TaskSpec } from '../../proto/index.ts'
import { variableName } from '../permissions/hidden-values.ts'
import { HIDDEN, hidden, redacted } from '../permissions/field.ts'
import { SERVICE_SPEC } from '../permissions/specs.ts'
import { withoutCompletion } from '../task/completion.ts'
import { withoutLiveFiles } from '../project/live-files.ts'
import { equal } from '../../runtime/equal.ts'
import { withEnumNames } from './enum-fields.ts'
import { withoutBindVolumes, withPlainBinds } from '../data/bound-volume.ts'
import { hasSamePorts } from '../routes/servers.ts'
import { routeId } from '../routes/identity.ts'
import { isObject } from '../../runtime/json.ts'
import { omitEmpty } from '../docker/json.ts'
import { changesMode } from '../service/service.ts'

/**
 * A field that differs between two specs. `before` or `after` is undefined if that spec does not
 * have the field. Enum values are given by name.
 */
export interface SpecChange {
  /** Path such as `task.container.args[2]` or `routes[shop.example.com/api].port`. */
  readonly path: string
  readonly before: unknown
  readonly after: unknown
}

/**
 * Compares two specs field by field, in field order. Changed credentials are reported without their
 * values. Unless `revealsValues` is set, so are the fields that require the "secrets" permission.
 * @param variables how environments are compared. Paths in the JSON output have positions.
 */
export function diffSpecs(
  before: ServiceSpec,
  after: ServiceSpec,
  revealsValues = false,
  variables: 'by-name' | 'by-position' = 'by-position',
): readonly SpecChange[] {
  const shown = revealsValues ? redacted : hidden
  const [from, to] = [withPlainBinds(before), withPlainBinds(after)]
  const [had, has] = [from, to].map(spec => withKeyedRoutes(shown(SERVICE_SPEC, spec)))
  const specs: Pair = [withKeyedRoutes(from), withKeyedRoutes(to)]
  const changes = changesAt('', specs, [had, has], variables === 'by-name')
  // Who has chosen an order is not a second change if the order itself differs.
  const isChanged = (field: string): boolean => changes.some(({ path }) => path === field)
  const derived = [
    'update.sharesData',
    'update.sharesDatabase',
    ...(isChanged('update.order') ? ['update.orderSet'] : []),
    ...(isChanged('rollback.order') ? ['rollback.defaultOrder'] : []),
  ]
  return changes.filter(({ path }) => !derived.includes(path))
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
    task => task && withoutCompletion(withoutPull(withoutBindVolumes(withoutLiveFiles(task)))),
  )
  return !equal(had, has) || !hasSamePorts(before, after) || changesMode(before, after)
}

function withoutPull(task: TaskSpec): TaskSpec {
  return task.container ? { ...task, container: { ...task.container, pull: null } } : task
}

type Pair = readonly [before: unknown, after: unknown]

/** Routes are compared by ID, because their order has no effect. */
function withKeyedRoutes(spec: ServiceSpec): object {
  return { ...spec, routes: Object.fromEntries(spec.routes.map(route => [routeId(route), route])) }
}

function changesAt(
  path: string,
  values: Pair,
  shown: Pair,
  byName: boolean,
): readonly SpecChange[] {
  const [before, after] = values
  if (equal(before, after)) return []
  if (
    !isContainer(before) ||
    !isContainer(after) ||
    Array.isArray(before) !== Array.isArray(after) ||
    shown.some(isHiddenCommand)
  ) {
    const [had, has] = shown.map(value => withEnumNames(path, value))
    return equal(had, has)
      ? [{ path, before: (!isHiddenCommand(had) && had) || HIDDEN, after: '(changed)' }]
      : [{ path, before: had, after: has }]
  }
  if (byName && path.endsWith('.env') && Array.isArray(before))
    return variableChanges(path, values, shown)
  const [had, has] = shown as readonly [typeof before, typeof after]
  return [...new Set([...Object.keys(before), ...Object.keys(after)])].flatMap(key => {
    const step =
      Array.isArray(before) || path === 'routes' ? `[${key}]` : path === '' ? key : `.${key}`
    return changesAt(`${path}${step}`, [before[key], after[key]], [had[key], has[key]], byName)
  })
}

function variableChanges(path: string, values: Pair, shown: Pair): readonly SpecChange[] {
  const keyed = (list: unknown): ReadonlyMap<string, string> =>
    new Map((list as readonly string[]).map(entry => [variableName(entry), entry]))
  const [before, after] = [keyed(values[0]), keyed(values[1])]
  const [had, has] = [keyed(shown[0]), keyed(shown[1])]
  const changes = [...new Set([...before.keys(), ...after.keys()])].flatMap(name => {
    const entries: Pair = [before.get(name), after.get(name)]
    return changesAt(`${path}[${name}]`, entries, [had.get(name), has.get(name)], true)
  })
  // Another order also replaces the tasks.
  return changes.length > 0 ? changes : [{ path, before: '(same values)', after: '(reordered)' }]
}

const isHiddenCommand = (value: unknown): boolean => Array.isArray(value) && value.includes(HIDDEN)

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
