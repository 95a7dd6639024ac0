// A Compose file cannot express every ordering of a spec's lists: configs are sorted by name,
// whereas uploaded files and entries added by `service update` are appended. The order does not
// affect containers, so a deploy preserves the stored order instead of replacing tasks.
import type { ServiceSpec } from '../../../../proto/index.ts'
import { routeId } from '../../../../services/routes/identity.ts'

/** Gives each list of the spec the order of the stored list, if both have the same keys. */
export function withStoredOrder(spec: ServiceSpec, stored: ServiceSpec | null): ServiceSpec {
  const { task, endpoint } = spec
  const before = stored?.task?.container
  if (!task?.container || !before) return spec
  const { env, mounts, secrets, configs } = task.container
  const container = {
    ...task.container,
    env: ordered(env, before.env, entry => entry.split('=', 1)[0]),
    mounts: ordered(mounts, before.mounts, ({ target }) => target),
    secrets: ordered(secrets, before.secrets, ({ file }) => file?.name),
    configs: ordered(configs, before.configs, ({ file }) => file?.name),
  }
  const ports = ordered(
    endpoint?.ports ?? [],
    stored.endpoint?.ports ?? [],
    ({ hostIp, published, target, protocol }) => `${hostIp}:${published}:${target}/${protocol}`,
  )
  const networks = ordered(task.networks, stored.task?.networks ?? [], ({ target }) => target)
  return {
    ...spec,
    routes: ordered(
      spec.routes,
      stored.routes.filter(route => !route.fromLabels),
      routeId,
    ),
    task: { ...task, container, networks },
    endpoint: endpoint && { ...endpoint, ports },
  }
}

function ordered<T>(
  requested: readonly T[],
  stored: readonly T[],
  keyOf: (item: T) => string | undefined,
): readonly T[] {
  const byKey = new Map(requested.map(item => [keyOf(item), item]))
  const items = [...new Set(stored.map(keyOf))].flatMap(key => byKey.get(key) ?? [])
  return items.length === requested.length ? items : requested
}
