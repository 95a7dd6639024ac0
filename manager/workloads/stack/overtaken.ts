// Finds the migrations that newer code has overtaken. @see docs/design/stacks.md
import { DeployState, type Revision, type ServiceSpec } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { migrationNames } from '../../../services/model/migrations.ts'
import { specName } from '../../../services/model/object-names.ts'
import { hasSameImage } from '../../../services/model/same-tasks.ts'

type Release = Pick<Revision, 'stack' | 'commit'>

/**
 * Returns the services whose migration or hook has succeeded before with the same code, after which
 * newer code was deployed.
 * @param earlier the stack's revisions, oldest first
 */
export function overtakenMigrations(next: Release, earlier: readonly Revision[]): string[] {
  const specs = next.stack?.services ?? []
  const awaited = migrationNames(specs)
  return specs
    .filter(spec => awaited.has(specName(spec)) || spec.rollout?.before || spec.rollout?.after)
    .map(specName)
    .filter(name => isOvertaken(name, next, earlier))
}

function isOvertaken(name: string, next: Release, earlier: readonly Revision[]): boolean {
  const same = earlier.filter(each => hasSameCode(name, each, next))
  if (same.some(({ outcome }) => outcome?.overtaken?.services.includes(name))) return true
  const proof = same.find(
    ({ outcome }) => !outcome || outcome.state === DeployState.DEPLOY_SUCCEEDED,
  )
  if (!proof) return false
  const known = earlier.filter(({ number }) => number <= proof.number)
  return earlier
    .filter(each => each.number > proof.number && specOf(name, each))
    .some(later => !known.some(each => hasSameCode(name, each, later)))
}

function specOf(name: string, { stack }: Release): ServiceSpec | undefined {
  return stack?.services.find(spec => specName(spec) === name)
}

/** Ignores variables and secrets. Building one commit twice can give two different images. */
export function hasSameCode(name: string, a: Release, b: Release): boolean {
  const [one, other] = [specOf(name, a), specOf(name, b)]
  if (!one || !other) return false
  const [x, y] = [one.task?.container, other.task?.container]
  if (
    a.commit &&
    a.commit === b.commit &&
    x?.image === y?.image &&
    x?.imageDigest === y?.imageDigest
  )
    return true
  return hasSameImage(one.task, other.task) && equal(inputsOf(one, a), inputsOf(other, b))
}

/** A tool such as Flyway keeps its image, and reads the migrations from mounted files. */
function inputsOf({ task, rollout }: ServiceSpec, { stack }: Release): readonly unknown[] {
  const { command, args, configs, mounts = [] } = task?.container ?? {}
  const files = mounts.length > 0 && stack?.seedVersions
  return [command, args, configs, mounts, files, rollout?.before?.command, rollout?.after?.command]
}
