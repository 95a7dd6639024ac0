import { make } from '../../../proto/codec.ts'
import { type Cluster, type ProxySettings, v1 } from '../../../proto/index.ts'
import type { Api } from '../../connection.ts'
import { type MutableMessage, draftOf } from '../../spec/draft.ts'
import { changeCluster } from '../swarm/change.ts'

export function proxySettingsOf(cluster: Cluster | null): ProxySettings {
  return cluster?.spec?.proxy ?? make(v1.ProxySettings, {})
}

/** Updates the proxy settings with a read-modify-write. */
export async function changeProxy(
  api: Api,
  edit: (settings: MutableMessage<ProxySettings>) => void,
): Promise<void> {
  await changeCluster(api, spec => {
    spec.proxy ??= draftOf(proxySettingsOf(null))
    edit(spec.proxy)
  })
}
