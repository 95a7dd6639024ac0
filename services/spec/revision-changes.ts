import type { Revision, ServiceSpec, StackContent, StackPart } from '../../proto/index.ts'
import { specName } from '../kinds/object-names.ts'
import { type SpecChange, describeChange, diffSpecs } from './diff.ts'
import { summarizeSpecs } from './summary.ts'

type Named = { readonly annotations: ServiceSpec['annotations'] }
type Diff = (before: ServiceSpec, after: ServiceSpec) => readonly SpecChange[]

/** An object that differs between two revisions. */
export interface RevisionChange {
  readonly kind: 'network' | 'service' | 'unused-secrets-or-configs'
  readonly name: string
  readonly action: 'create' | 'remove' | 'update'
  /** The changed fields of an updated service. */
  readonly fields: readonly SpecChange[]
}

/**
 * Describes each field that changed between two revisions. Returns an empty list if there is no
 * previous revision.
 */
export function changesBetween(
  before: Revision | undefined,
  after: Revision,
  revealsValues = false,
  diff: typeof summarizeSpecs = summarizeSpecs,
): readonly string[] {
  const ofObjects = revisionChanges(before, after, revealsValues, diff).flatMap(
    ({ kind, name, action, fields }) => {
      if (kind === 'unused-secrets-or-configs') return 'secrets or configs that no service uses'
      if (action !== 'update') return `${action === 'create' ? '+' : '-'} ${kind} ${name}`
      return fields.map(
        field => `${after.stack ? `${kind} ${name}: ` : ''}${describeChange(field)}`,
      )
    },
  )
  const had = before?.stack?.seedVersions
  const ofFiles = Object.entries(after.stack?.seedVersions ?? {})
    .filter(([volume, version]) => had && version !== (had[volume] ?? 0))
    .map(([volume]) => `files in volume ${volume}`)
  return [...ofObjects, ...ofFiles]
}

/** Lists the objects that differ between two revisions of a service or stack. */
export function revisionChanges(
  before: Revision | undefined,
  after: Revision,
  revealsValues = false,
  compare: typeof summarizeSpecs = diffSpecs,
): readonly RevisionChange[] {
  const diff: Diff = (had, has) => compare(had, has, revealsValues)
  if (before?.stack && after.stack) return stackChanges(before.stack, after.stack, diff)
  if (!before?.spec || !after.spec) return []
  return serviceUpdate(specName(after.spec), diff(before.spec, after.spec))
}

function serviceUpdate(name: string, fields: readonly SpecChange[]): readonly RevisionChange[] {
  return fields.length === 0 ? [] : [{ kind: 'service', name, action: 'update', fields }]
}

/** Lists the differences between two stack revisions, networks first and then services. */
function stackChanges(
  before: StackContent,
  after: StackContent,
  diff: Diff,
): readonly RevisionChange[] {
  const [had, has] = [byName(before.services), byName(after.services)]
  const changed = [...has].flatMap(([name, spec]) => {
    const earlier = had.get(name)
    if (!earlier) return []
    const fields = diff(earlier, spec).filter(({ path }) => !/\.(?:config|secret)Id$/.test(path))
    return serviceUpdate(name, fields)
  })
  return [
    ...cameAndWent('network', byName(before.networks), byName(after.networks)),
    ...cameAndWent('service', had, has),
    ...changed,
    ...payloadChanges(before.payloads, after.payloads, changed.length === 0),
  ]
}

function byName<T extends Named>(specs: readonly T[]): ReadonlyMap<string, T> {
  return new Map(specs.map(spec => [specName(spec), spec]))
}

function cameAndWent(
  kind: RevisionChange['kind'],
  had: ReadonlyMap<string, unknown>,
  has: ReadonlyMap<string, unknown>,
): readonly RevisionChange[] {
  const change = (action: 'create' | 'remove', name: string): RevisionChange => ({
    kind,
    name,
    action,
    fields: [],
  })
  return [
    ...[...has.keys()].filter(name => !had.has(name)).map(name => change('create', name)),
    ...[...had.keys()].filter(name => !has.has(name)).map(name => change('remove', name)),
  ]
}

/**
 * Changes to the secrets and configs that services use already appear in the service diffs, so this
 * reports only changes to unused ones.
 */
function payloadChanges(
  before: readonly StackPart[],
  after: readonly StackPart[],
  isAlone: boolean,
): readonly RevisionChange[] {
  const ids = (parts: readonly StackPart[]): string =>
    JSON.stringify(parts.map(({ id }) => id).toSorted())
  return isAlone && ids(before) !== ids(after)
    ? [{ kind: 'unused-secrets-or-configs', name: '', action: 'update', fields: [] }]
    : []
}
