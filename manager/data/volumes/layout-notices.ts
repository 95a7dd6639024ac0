// Tells the user whether a service's replicas share a volume, unless the spec says so already.
import type { Mount, Service, ServiceSpec, Volume } from '../../../proto/index.ts'
import { serviceVolumeClaims } from '../../../services/data/selections.ts'
import { namesText } from '../../../services/format/counted.ts'
import { nameOf, nodeNameOf } from '../../../services/kinds/object-names.ts'
import { PATH_LABEL } from '../../../services/data/bound-volume.ts'
import { isGlobal, maxReplicas } from '../../../services/service/service.ts'
import { nodeMatches } from '../../../services/task/constraints.ts'
import { dataSlotName, isDesired } from '../../../services/task/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { declaresCopies, sharedSetting } from './added-replicas.ts'
import { slotHome } from './slot-home.ts'

export function layoutNotices(tx: ReadTx, service: Service): readonly string[] {
  const { spec } = service
  if (!spec || isGlobal(spec) || (maxReplicas(spec) ?? 1) < 2) return []
  const notices = serviceVolumeClaims(spec).flatMap(({ name, mount }) => {
    const [volume] = tx.byName('volume', name)
    if (mount.volumeShared === undefined) return defaultLayout(tx, service, spec, mount, name) ?? []
    if (!volume) return []
    return (mount.volumeShared ? separateCopies : leavingReplicas)(tx, service, volume) ?? []
  })
  return [...new Set(notices)]
}

function defaultLayout(
  tx: ReadTx,
  service: Service,
  spec: ServiceSpec,
  mount: Mount,
  name: string,
): string | undefined {
  const [volume] = tx.byName('volume', name)
  // The deploy plan already shows where a relative path is stored.
  if (mount.source !== name || PATH_LABEL in (volume?.spec?.annotations?.labels ?? {}))
    return undefined
  const { owner, nodeIds, isUnsettled } = slotHome(tx, service, name)
  if (owner === undefined || isUnsettled) return undefined
  const tasks = `${maxReplicas(spec)} tasks of ${nameOf(service)}`
  const choice = `set ${sharedSetting(spec, name)} to true to keep one copy, or to false for a copy per replica`
  if (owner === '' && nodeIds.length > 0)
    return `volume ${name} has data on ${hostsOf(tx, nodeIds)}, so all ${tasks} will run there and share it; ${choice}`
  if (mount.readOnly || (owner !== '' && declaresCopies(spec, mount))) return undefined
  if (owner === '' || tx.list('node').filter(node => nodeMatches(service, node)).length < 2)
    return `all ${tasks} will run on one node and share volume ${name}; ${choice}`
  return `each of the ${tasks} has its own copy of volume ${name}, except that tasks on one node share theirs; ${choice}`
}

function separateCopies(tx: ReadTx, service: Service, volume: Volume): string | undefined {
  const nodeIds = new Set(volume.copies.flatMap(copy => (copy.unclaimed ? [] : copy.nodeId)))
  if (nodeIds.size < 2) return undefined
  const name = nameOf(volume)
  return `volume ${name} is declared as shared, but has copies on ${hostsOf(tx, [...nodeIds])}, which the replicas of ${nameOf(service)} keep using; scale the service to 0, and choose one: skein volume settle ${name} --node NODE`
}

function leavingReplicas(tx: ReadTx, service: Service, volume: Volume): string | undefined {
  const slots = tx
    .tasksOfService(service.id)
    .filter(task => isDesired(task) && volume.copies.some(({ nodeId }) => nodeId === task.nodeId))
    .map(dataSlotName)
    .filter(slot => !volume.copies.some(({ owner }) => owner === slot))
  if (slots.length === 0) return undefined
  return `volume ${nameOf(volume)} is no longer shared, so one replica keeps its data, and ${namesText([...new Set(slots)].toSorted())} will start with an empty copy on another node`
}

function hostsOf(tx: ReadTx, nodeIds: readonly string[]): string {
  return nodeIds
    .map(id => nodeNameOf(tx, id))
    .toSorted()
    .join(', ')
}
