// Some applications decrypt ciphertext themselves. Stacks that already pass it to them must keep
// deploying, so only a new use is an error. A client cannot read stored secrets, build arguments or
// hidden variables, so it gives those that exist the benefit of the doubt.
import type { Service, ServiceSpecInit } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { HIDDEN } from '../../permissions/field.ts'
import type { CiphertextUse } from '../file/diagnostics.ts'
import type { Stack } from '../stack.ts'
import { encryptedSettingIn } from '../x-skein/ciphertext.ts'

/** @throws StatusError InvalidArgument that lists each new use and its position, one per line */
export function rejectNewCiphertext(stack: Stack, services: readonly Service[]): void {
  const deployed = services.flatMap(({ spec }) => spec ?? [])
  const added = stack.ciphertexts.filter(use => !isDeployed(use, stack, deployed))
  if (added.length === 0) return
  const problems = added.map(({ message }) => message).join('\n')
  throw new StatusError(
    'InvalidArgument',
    `${problems}; to do it anyway, add --force, as in: skein deploy --force`,
  )
}

function isDeployed(
  { kind, key }: CiphertextUse,
  stack: Stack,
  deployed: readonly ServiceSpecInit[],
): boolean {
  if (kind === 'secret' || kind === 'config') {
    // The name of a stored version differs from the declared one, so compare where it is mounted.
    const { name = '' } = stack[`${kind}s`].get(key) ?? {}
    const targets = [...stack.services.values()].flatMap(spec => targetsOf(spec, name))
    if (targets.length === 0) return deployed.length > 0
    return deployed.some(spec => targetsOf(spec).some(each => targets.includes(each)))
  }
  const spec = stack.services.get(key)
  const before = deployed.find(each => each.annotations?.name === spec?.annotations?.name)
  if (!before) return false
  if (kind === 'build' || encryptedSettingIn(before) !== undefined) return true
  return (spec?.task?.container?.env ?? [])
    .filter(entry => encryptedSettingIn(entry) !== undefined)
    .some(entry => before.task?.container?.env?.includes(entry.replace(/=.*/s, `=${HIDDEN}`)))
}

/** Returns where a service mounts the named secret or config, or all of them. */
function targetsOf({ task }: ServiceSpecInit, name?: string): readonly string[] {
  const secrets = task?.container?.secrets?.filter(each => !name || each.secretName === name) ?? []
  const configs = task?.container?.configs?.filter(each => !name || each.configName === name) ?? []
  return [...secrets, ...configs].map(({ file }) => file?.name ?? '')
}
