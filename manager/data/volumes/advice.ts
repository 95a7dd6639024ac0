// Warnings about a service's volumes, returned in the response to a deploy.
import type { Service, ServiceSpec, Volume } from '../../../proto/index.ts'
import { serviceVolumes } from '../../../services/data/selections.ts'
import { referenceTo } from '../../../services/node/node.ts'
import { nodeNameOf, specName } from '../../../services/kinds/object-names.ts'
import { PATH_LABEL } from '../../../services/data/bound-volume.ts'
import { isGlobal } from '../../../services/service/service.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { slotHome } from './slot-home.ts'

/**
 * Returns advice for volumes whose data is in a location that the user may not expect. The
 * advice explains where the service's tasks will find the data and how to change that.
 */
export function volumeAdvice(tx: ReadTx, service: Service): readonly string[] {
  const { id, spec } = service
  const name = specName(spec) || id
  return (spec ? namesIn(spec) : []).flatMap(source => {
    const [volume] = tx.byName('volume', source)
    const text = spec && volume && adviceOn(tx, volume, service, source)
    return text ? [text.replace('%s', name)] : []
  })
}

function adviceOn(
  tx: ReadTx,
  volume: Volume,
  service: Service,
  source: string,
): string | undefined {
  // The deploy plan already shows where a relative path is stored.
  if (PATH_LABEL in (volume.spec?.annotations?.labels ?? {})) return undefined
  const { nodeIds, isUnsettled } = slotHome(tx, service, source)
  const hosts = nodeIds.map(nodeId => nodeNameOf(tx, nodeId)).toSorted()
  if (service.spec && isGlobal(service.spec))
    return hosts.length === 0
      ? undefined
      : `volume ${source} has data on ${hosts.join(', ')}, so tasks of %s on other nodes will start with a separate, empty volume; to run only where the data is, add the constraint node.hostname==${hosts[0]}`
  // layoutNotices() reports the copies that replicas use.
  if (isUnsettled && volume.copies.every(({ unclaimed }) => unclaimed)) {
    const nodes = tx.list('node')
    const those = nodeIds.map(nodeId => referenceTo(nodeId, nodes)).toSorted()
    return `volume ${source} has data on ${those.join(' and on ')}, so %s will stay pending until you choose which copy to use: skein volume settle ${source} --node NODE`
  }
  return undefined
}

function namesIn(spec: ServiceSpec): readonly string[] {
  return [...new Set(serviceVolumes(spec))]
}
