// Revisions hold no registry credentials, so a stack keeps the latest ones of each service and
// registry, for as long as a revision refers to them.
import type { Service, ServiceSpec, Stack } from '../../../proto/index.ts'
import { nameOf, specName } from '../../../services/kinds/object-names.ts'
import { retainedSpecs } from '../../../services/release/working-revision.ts'
import { credentialsOf, registryKey, withRegistryAuth } from '../../../services/spec/credentials.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { keepCredentials } from './service.ts'
import { partsOf, revisionsOf } from '../../revisions/stacks.ts'

/** @param services the stack's services before and after a deploy, in that order */
export function withLogins(tx: ReadTx, stack: Stack, services: readonly Service[]): Stack {
  const known = new Map<string, string>()
  const revisions = stack.logins ? revisionsOf(tx, stack.id) : []
  for (const spec of revisions.flatMap(each => each.stack?.services ?? [])) {
    const auth = savedAuth(stack, spec)
    if (auth) known.set(keyOf(spec), auth)
  }
  for (const spec of services.flatMap(each => retainedSpecs(each).toReversed())) {
    const auth = credentialsOf(spec.task?.container)
    if (auth) known.set(keyOf(spec), auth)
  }
  if (known.size === 0 && !stack.logins) return stack
  const auths = [...new Set(known.values())].sort()
  const users = Object.fromEntries([...known].map(([key, auth]) => [key, auths.indexOf(auth)]))
  return { ...stack, logins: { auths, users } }
}

/** Adds credentials to a spec from one of the stack's revisions. */
export function withRestoredLogin(tx: ReadTx, stack: string, spec: ServiceSpec): ServiceSpec {
  const services = partsOf(tx, 'service', stack)
  const own = services.find(each => nameOf(each) === specName(spec))
  const saved = savedAuth(tx.byName('stack', stack)[0], spec)
  // Credentials that are in use are less likely to have expired than the saved ones.
  const donors = own && !saved ? [] : services
  const found = donors.reduce(keepCredentials, keepCredentials(spec, own))
  return saved && !credentialsOf(found.task?.container) ? withRegistryAuth(spec, saved) : found
}

function savedAuth(stack: Stack | undefined, spec: ServiceSpec): string | undefined {
  return stack?.logins?.auths[stack.logins.users[keyOf(spec)] ?? -1]
}

function keyOf(spec: ServiceSpec): string {
  return `${specName(spec)} ${registryKey(spec.task?.container?.image ?? '')}`
}
