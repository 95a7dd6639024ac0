// Reloads every proxy while the drills send requests through it. The old workers must exit.
import { IDLE_TIMEOUT_MS } from '../../../services/routes/settings.ts'
import { until } from '../../support/cluster.ts'
import { proxyWorkerId } from '../checks/proxy-objects.ts'
import type { Scenario } from './scenario.ts'

export const PROXY_RELOAD: Scenario = {
  name: 'reload the proxies',
  async run({ bed, via }) {
    const { control } = via.rpc
    const workers = (): Promise<string[]> => Promise.all(bed.daemons.map(proxyWorkerId))
    const before = await workers()
    // Drills also update the cluster, so the version may be stale.
    await until(
      async () => {
        const { spec, meta } = (await control.getCluster({})).cluster ?? {}
        const idleTimeoutMs = (spec?.proxy?.idleTimeoutMs || IDLE_TIMEOUT_MS) + 1_000
        return control.updateCluster({
          specVersion: meta?.specVersion ?? 0,
          spec: { ...spec, proxy: { ...spec?.proxy, idleTimeoutMs } },
        })
      },
      10_000,
      () => 'the idle timeout could not be changed',
    )
    await until(
      async () => (await workers()).every((worker, at) => worker !== before[at]),
      30_000,
      () => 'a proxy was not reloaded',
    )
  },
}
