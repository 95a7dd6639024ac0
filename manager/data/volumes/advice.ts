// Warnings about a service's volumes, returned in the response to a deploy.
import { make } from '../../../proto/codec.ts'
import { type Service, type ServiceSpec, type Volume, v1 } from '../../../proto/index.ts'
import { referenceTo } from '../../../services/model/node.ts'
import { nodeNameOf, specName } from '../../../services/model/object-names.ts'
import { PATH_LABEL } from '../../../services/model/project-path.ts'
import { isGlobal, maxReplicas } from '../../../services/model/service.ts'
import { nodeMatches } from '../../../services/model/task-constraints.ts'
import { isRemote } from '../../../services/model/volume-driver.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { declaresCopies } from './added-replicas.ts'
import { homeOf } from './home.ts'
import { serviceVolumes } from './mounted.ts'

const NEW_VOLUME: Volume = make(v1.Volume, {})

/**
 * Returns advice for volumes whose data is in a location that the user may not expect. The
 * advice explains where the service's tasks will find the data and how to change that.
 */
export function volumeAdvice(tx: ReadTx, service: Service): readonly string[] {
  const { id, spec } = service
  const name = specName(spec) || id
  return (spec ? namesIn(spec) : []).flatMap(source => {
    const volume = tx.byName('volume', source)[0] ?? (maySplit(tx, service, source) && NEW_VOLUME)
    const text = spec && volume && adviceOn(tx, volume, id, spec, source)
    return text ? [text.replace('%s', name)] : []
  })
}

/** Whether replicas may write to separate copies that the spec does not declare. */
function maySplit(tx: ReadTx, service: Service, source: string): boolean {
  const { spec } = service
  const mount = spec?.task?.container?.mounts.find(each => each.source === source && !each.readOnly)
  if (!spec || !mount || (maxReplicas(spec) ?? 1) < 2 || declaresCopies(spec, mount)) return false
  return tx.list('node').filter(node => nodeMatches(service, node)).length > 1
}

function adviceOn(
  tx: ReadTx,
  volume: Volume,
  id: string,
  spec: ServiceSpec,
  source: string,
): string | undefined {
  if (isRemote(volume.spec?.driver ?? '', volume.spec?.options ?? {})) return undefined
  // The deploy plan already shows where a relative path is stored.
  if (PATH_LABEL in (volume.spec?.annotations?.labels ?? {})) return undefined
  const slots = maxReplicas(spec) ?? 1
  const isAlone = tx
    .list('service')
    .every(other => other.id === id || !other.spec || !namesIn(other.spec).includes(source))
  const owner = `${specName(spec)}.${slots || 1}`
  const { nodeIds, isUnsettled, ...home } = homeOf(volume, { owner, kind: 'slot', slots, isAlone })
  const hosts = nodeIds.map(nodeId => nodeNameOf(tx, nodeId)).toSorted()
  if (isGlobal(spec))
    return hosts.length === 0
      ? undefined
      : `volume ${source} has data on ${hosts.join(', ')}, so tasks of %s on other nodes will start with a separate, empty volume; to run only where the data is, add the constraint node.hostname==${hosts[0]}`
  if (isUnsettled) {
    const nodes = tx.list('node')
    const those = nodeIds.map(nodeId => referenceTo(nodeId, nodes)).toSorted()
    return `volume ${source} has data on ${those.join(' and on ')}, so %s will stay pending until you choose which copy to use: skein volume settle ${source} --node NODE`
  }
  if (slots < 2) return undefined
  if (home.owner === '' && hosts.length > 0)
    return `volume ${source} has data on ${hosts.join(', ')}, so all ${slots} tasks of %s will run there and share it; to give each replica its own volume, name it ${source}-{{.Task.Slot}}`
  return isAlone && volume.copies.length === 0
    ? `each of the ${slots} tasks of %s has its own copy of volume ${source}; to share one copy, add a constraint that selects a single node`
    : undefined
}

function namesIn(spec: ServiceSpec): readonly string[] {
  return [...new Set(serviceVolumes(spec))]
}
