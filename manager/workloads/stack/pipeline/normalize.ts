// Completes the declared stack with what the cluster already stores.
import { withRelocatedPaths } from '../../../data/volumes/directories/relocated.ts'
import type { Tx } from '../../../state/store/types.ts'
import { withRestoredLogin } from '../../admission/logins.ts'
import { requireNoRollback } from '../../../data/checkpoints/records.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { requireUsableClone } from '../lifecycle/clone-removal.ts'
import { finishRemoval } from '../lifecycle/removal.ts'
import { ErrorCollector } from '../../../../runtime/error-collector.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { checkDefaultBridge, checkEngineDefaults } from '../../admission/engine-defaults.ts'
import { withPortAddresses } from '../../admission/port-addresses.ts'
import { sealDeploy } from '../seal/rewrite.ts'
import { withStoredValues } from './stored-values.ts'

/** A revision stores no registry logins, and its paths may have moved since, so both are updated. */
export function normalize(tx: Tx, requested: DeclaredStack): DeclaredStack {
  requireNoRollback(tx, requested.name)
  requireUsableClone(tx, requested.name)
  finishRemoval(tx, tx.byName('stack', requested.name)[0], requested.nowMs)
  const declared = sealDeploy(tx, requested)
  if (!declared.isRollback) return withNetworkDefaults(tx, withStoredValues(tx, declared))
  const services = declared.services.map(each => ({
    ...each,
    spec: withRestoredLogin(tx, declared.name, withRelocatedPaths(tx, each.spec)),
  }))
  return { ...declared, services }
}

/** A revision already has the addresses of its ports, and no engine may prevent a rollback. */
function withNetworkDefaults(tx: Tx, declared: DeclaredStack): DeclaredStack {
  const errors = new ErrorCollector()
  const specs = new Map(declared.networks.map(({ name, spec }) => [name, spec]))
  for (const spec of specs.values()) if (spec) errors.run(() => checkEngineDefaults(tx, spec))
  const services = declared.services.map(each => {
    const name = specName(each.spec)
    const asksForDefaultBridge = declared.defaultBridgeServices?.has(name) ?? false
    if (asksForDefaultBridge) errors.run(() => checkDefaultBridge(tx, `service ${name}`))
    const networks = { specOf: (network: string) => specs.get(network), asksForDefaultBridge }
    return {
      ...each,
      spec: errors.run(() => withPortAddresses(tx, each.spec, networks)) ?? each.spec,
    }
  })
  errors.throwAny()
  return { ...declared, services }
}
