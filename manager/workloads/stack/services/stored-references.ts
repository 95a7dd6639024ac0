// A Compose file refers to external objects by name, and names resolve only to objects that the
// caller can view. Objects that a service already uses are therefore referenced by ID, and
// admission checks that their use is allowed.
import type { ServiceSpec } from '../../../../proto/index.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { certificateSecrets, mapCertificateSecrets } from '../../../../services/routes/claims.ts'

/** Fills in the IDs of the networks, secrets and configs that the stored spec refers to too. */
export function withStoredIds(
  tx: ReadTx,
  spec: ServiceSpec,
  stored: ServiceSpec | null,
): ServiceSpec {
  const { task } = spec
  const before = stored?.task
  if (!task?.container || !before?.container) return spec
  const used = new Set([
    ...before.networks.map(({ target }) => target),
    ...before.container.secrets.map(({ secretId }) => secretId),
    ...certificateSecrets(stored).map(({ secretId }) => secretId),
    ...before.container.configs.map(({ configId }) => configId),
  ])
  const idOf = (kind: 'network' | 'secret' | 'config', name: string): string =>
    tx.byName(kind, name).find(({ id }) => used.has(id))?.id ?? ''
  const networks = task.networks.map(each => ({
    ...each,
    target: idOf('network', each.target) || each.target,
  }))
  const secrets = task.container.secrets.map(each => ({
    ...each,
    secretId: each.secretId || idOf('secret', each.secretName),
  }))
  const configs = task.container.configs.map(each => ({
    ...each,
    configId: each.configId || idOf('config', each.configName),
  }))
  return {
    ...spec,
    routes: mapCertificateSecrets(spec.routes, each => ({
      ...each,
      secretId: each.secretId || idOf('secret', each.secretName),
    })),
    task: { ...task, networks, container: { ...task.container, secrets, configs } },
  }
}
