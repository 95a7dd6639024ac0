import type { Service } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { dnsHookRunName } from '../../services/routes/dns-hook.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { Principal } from './principal.ts'
import { requireEverywhere } from './require.ts'

/**
 * The DNS hook receives the challenges for every stack's names, so it is part of the cluster's
 * settings. Its name is reserved even while no such service exists.
 * @throws StatusError PermissionDenied if the user may not create, change or remove the hook
 */
export function requireDnsHookAccess(
  tx: ReadTx,
  user: Principal,
  stored: Service | undefined,
  requested: Service | undefined,
): void {
  const hook = tx.list('cluster')[0]?.spec?.proxy?.acme?.dnsHook.toLowerCase() ?? ''
  if (hook === '') return
  const name = [stored, requested]
    .map(service => (service ? (service.oneOff?.source?.serviceName ?? nameOf(service)) : ''))
    .map(each => each.toLowerCase())
    .find(each => each === hook || each === dnsHookRunName(hook))
  if (name !== undefined && !equal(stored?.spec, requested?.spec))
    requireEverywhere(user, 'cluster', `service ${name}, which is the cluster's DNS hook,`)
}
