// Data may depend on the variables and secrets that it was used with, such as a database's password
// or an encryption key. This file finds those that a restore or rollback changes. It reports only
// their names.
import type { SecretReference, ServiceSpec, Stack, Volume } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { SOURCE_LABEL, STACK_LABEL } from '../../../services/compose/stack.ts'
import { namesText } from '../../../services/format/counted.ts'
import { nameOf, specName } from '../../../services/kinds/object-names.ts'
import { effectiveService } from '../../../services/release/rollout.ts'
import { homeNodeIds } from './restore/state.ts'
import { tasksUsing } from './users.ts'
import { partsOf, revisionsOf } from '../../revisions/stacks.ts'
import { ownerOf } from '../../state/owner.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { perView } from '../../state/store/view.ts'

const NAMED_MAX = 10

/**
 * Returns the ID of the stack revision that a backup of the volume records. Its number is 0 if
 * variables or secrets have been changed outside of a deploy, so that no revision has them.
 */
export function revisionForBackup(tx: ReadTx, volume: Volume): string | undefined {
  const [stack] = tx.byName('stack', stackUsing(tx, volume))
  return stack && runningRevision(tx, stack)
}

const runningRevision = perView((tx, stack: Stack): string => {
  const running = runningSpecs(tx, nameOf(stack))
  const same = revisionsOf(tx, stack.id).filter(
    each => differences(tx, each.stack?.services ?? [], running).length === 0,
  )
  // A failed release may have fallen back to the images of an earlier revision.
  const ran = same.findLast(each => equal(imagesOf(each.stack?.services ?? []), imagesOf(running)))
  return (ran ?? same.at(-1))?.id ?? `${stack.id}.0`
})

function imagesOf(specs: readonly ServiceSpec[]): object {
  return Object.fromEntries(
    specs.map(spec => {
      const { image, imageId, imageDigest } = spec.task?.container ?? {}
      return [specName(spec), [image, imageId, imageDigest]]
    }),
  )
}

/** Whether the volume's stack has had other variables or secrets, as far as its history shows. */
export function hasHadOtherSettings(tx: ReadTx, volume: Volume): boolean {
  const [stack] = tx.byName('stack', stackUsing(tx, volume))
  return stack !== undefined && hasOtherRevision(tx, stack)
}

const hasOtherRevision = perView((tx, stack: Stack): boolean => {
  const running = runningSpecs(tx, nameOf(stack))
  return revisionsOf(tx, stack.id).some(
    each => differences(tx, each.stack?.services ?? [], running).length > 0,
  )
})

/**
 * @param volume the volume whose data is replaced
 * @param revision see VolumeSnapshot.revision
 * @param mayView whether the caller may see a stack, because the backup may be that of another one
 */
export function restoreSettingsWarnings(
  tx: ReadTx,
  volume: Volume,
  revision: string | undefined,
  mayView: (stack: string) => boolean,
): readonly string[] {
  const running = runningSpecs(tx, stackUsing(tx, volume))
  if (!revision || running.length === 0) return []
  const used = tx.get('revision', revision)
  if (used?.stack && mayView(used.stack.name)) {
    const origin = `revision ${used.number} of stack ${used.stack.name}`
    return warnings(differences(tx, used.stack.services, running), ` (${origin})`)
  }
  if (!running.some(spec => variablesOf(spec).size + secretsOf(spec).size > 0)) return []
  return [
    "the stack revision that this backup's data was used with is not in the history, so check that its variables and secrets, such as passwords and keys, have not changed since",
  ]
}

/**
 * @param target the services that the rollback deploys
 * @param dataRevision the revision whose data is restored. Otherwise the current data stays.
 */
export function rollbackSettingsWarnings(
  tx: ReadTx,
  name: string,
  target: readonly ServiceSpec[],
  dataRevision: number | undefined,
): readonly string[] {
  const stackId = tx.byName('stack', name)[0]?.id ?? ''
  const used =
    dataRevision === undefined
      ? runningSpecs(tx, name)
      : (revisionsOf(tx, stackId).find(({ number }) => number === dataRevision)?.stack?.services ??
        [])
  // A deploy finds secrets by name, and an external one may have been created again since.
  const idOf = ({ secretName, secretId }: SecretReference): string =>
    tx.byName('secret', secretName)[0]?.id ?? secretId
  const origin = dataRevision === undefined ? '' : ` (revision ${dataRevision} of stack ${name})`
  return warnings(differences(tx, used, target, idOf), origin)
}

function warnings(found: readonly string[], origin: string): readonly string[] {
  if (found.length === 0) return []
  return [
    `these will differ from those that the data was used with${origin}: ${namesText(found, NAMED_MAX)}; if the data depends on one, such as a password or a key, set it to the value that the data expects`,
  ]
}

/** Compares the services that both lists have. */
function differences(
  tx: ReadTx,
  used: readonly ServiceSpec[],
  next: readonly ServiceSpec[],
  nextIdOf = ({ secretId }: SecretReference): string => secretId,
): readonly string[] {
  const isSameSecret = (before: SecretReference, after: SecretReference): boolean => {
    const [a, b] = [before.secretId, nextIdOf(after)].map(id => tx.get('secret', id)?.spec)
    if (before.secretId === nextIdOf(after)) return true
    return Boolean(a && b && equal({ ...a, annotations: null }, { ...b, annotations: null }))
  }
  const declaredName = ({ secretId, secretName }: SecretReference): string =>
    tx.get('secret', secretId)?.spec?.annotations?.labels[SOURCE_LABEL] ?? secretName
  const earlier = new Map(used.map(spec => [nameInFile(spec), spec]))
  return next.flatMap(spec => {
    const before = earlier.get(nameInFile(spec))
    if (!before) return []
    const variables = changed(variablesOf(before), variablesOf(spec), (a, b) => a === b)
    const secrets = changed(secretsOf(before), secretsOf(spec), isSameSecret)
    return [
      ...variables.map(([name]) => `variable ${name} of ${specName(spec)}`),
      ...secrets.map(([, secret]) => `secret ${declaredName(secret)} of ${specName(spec)}`),
    ]
  })
}

/** Returns the entries that were added, removed or changed. */
function changed<T>(
  before: ReadonlyMap<string, T>,
  after: ReadonlyMap<string, T>,
  isSame: (before: T, after: T) => boolean,
): readonly (readonly [string, T])[] {
  return [...new Map([...before, ...after])].filter(([key]) => {
    const [a, b] = [before.get(key), after.get(key)]
    return a === undefined || b === undefined || !isSame(a, b)
  })
}

function variablesOf({ task }: ServiceSpec): ReadonlyMap<string, string> {
  return new Map((task?.container?.env ?? []).map(entry => [entry.split('=')[0] ?? '', entry]))
}

/** By the file that the container reads, because a secret's name changes with its value. */
function secretsOf({ task }: ServiceSpec): ReadonlyMap<string, SecretReference> {
  return new Map(
    (task?.container?.secrets ?? []).map(each => [each.file?.name || each.secretName, each]),
  )
}

/** Leaves out the stack's name, because production's data may be restored into staging. */
function nameInFile(spec: ServiceSpec): string {
  const [name, prefix] = [specName(spec), `${spec.annotations?.labels[STACK_LABEL]}_`]
  return name.startsWith(prefix) ? name.slice(prefix.length) : name
}

function runningSpecs(tx: ReadTx, stack: string): readonly ServiceSpec[] {
  return partsOf(tx, 'service', stack)
    .filter(({ retiring }) => !retiring)
    .flatMap(each => effectiveService(each).spec ?? [])
}

/** An external volume does not belong to the stack that mounts it. */
function stackUsing(tx: ReadTx, volume: Volume): string {
  const owner = ownerOf(tx, 'volume', volume)
  if (partsOf(tx, 'service', owner).some(({ retiring }) => !retiring)) return owner
  const tasks = homeNodeIds(volume).flatMap(id => tasksUsing(tx, nameOf(volume), id))
  return tasks.map(({ serviceLabels }) => serviceLabels[STACK_LABEL]).find(Boolean) ?? owner
}
