// Added replicas share a volume's only copy, as on one engine, unless the spec declares separate
// copies. The choice is stored in the volume, so that a 0.4 leader follows it too.
import { make } from '../../../proto/codec.ts'
import {
  type Mount,
  PublishMode,
  type Service,
  type ServiceSpec,
  type Volume,
  VolumeLocality,
  v1,
} from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { isDatabase } from '../../../services/model/databases.ts'
import { specName } from '../../../services/model/object-names.ts'
import { isJob, maxReplicas } from '../../../services/model/service.ts'
import type { Tx } from '../../state/store/types.ts'
import { isOfService } from './home.ts'
import { literalVolumes, serviceVolumes } from './mounted.ts'
import { homeNodeIds } from './restore/state.ts'

const REDIS_IMAGE = /(?:^|\/)(?:redis|valkey|keydb)(?:[:@]|$)/
/** Signs that a new server gets its data from its peers. */
const REPLICATION = /\{\{|wsrep|replica|replset|slaveof|sentinel|cluster|patroni/i

/**
 * Call this after all services of the change have been written to `tx`.
 * @param changed each service's earlier version, by ID
 * @throws StatusError FailedPrecondition if a database's only replica would get an empty sibling
 */
export function admitAddedReplicas(
  tx: Tx,
  changed: ReadonlyMap<string, Service | undefined>,
  { isRollback = false }: { readonly isRollback?: boolean | undefined } = {},
): void {
  for (const [id, before] of changed) {
    const spec = tx.get('service', id)?.spec
    if (!spec || isJob(spec) || replicasOf(spec) < 2) continue
    const accepted =
      before && replicasOf(before.spec) >= replicasOf(spec) ? serviceVolumes(before.spec) : []
    for (const mount of spec.task?.container?.mounts ?? []) {
      const [name] = literalVolumes([mount])
      const volume = name && !accepted.includes(name) && onlyCopy(tx, name, id, spec)
      if (!volume) continue
      const owned = volume.copies.filter(({ owner, unclaimed }) => unclaimed || owner !== '')
      if (owned.length < volume.copies.length) {
        // Otherwise all replicas but one would stay pending.
        if (isOnePerNode(spec)) tx.update('volume', { ...volume, copies: owned })
      } else if (!declaresCopies(spec, mount)) {
        if (!isDatabase(spec)) share(tx, volume)
        else if (!isRollback && !mount.readOnly && ![before?.spec ?? spec, spec].every(isCache))
          requireReplication(spec, volume)
      }
    }
  }
}

/** Returns the volume if its data is on one node, and belongs to the service's slots alone. */
function onlyCopy(tx: Tx, name: string, id: string, spec: ServiceSpec): Volume | undefined {
  const [volume] = tx.byName('volume', name)
  if (!volume || homeNodeIds(volume).length !== 1) return undefined
  if (!volume.copies.some(({ owner }) => isOfService(owner, `${specName(spec)}.1`)))
    return undefined
  const isOtherUser = (other: Service): boolean =>
    other.id !== id && !other.oneOff && serviceVolumes(other.spec).includes(name)
  return tx.list('service').some(isOtherUser) ? undefined : volume
}

/** The slots keep their records, which lets them return to separate copies. */
function share(tx: Tx, volume: Volume): void {
  const shared = make(v1.VolumeCopy, { ...volume.copies.find(copy => !copy.unclaimed), owner: '' })
  tx.update('volume', { ...volume, copies: [...volume.copies, shared] })
}

export function declaresCopies({ task, endpoint }: ServiceSpec, mount: Mount): boolean {
  return Boolean(
    mount.volumeLocality === VolumeLocality.PREFERRED ||
      mount.volumeSubpath.includes('.Task.') ||
      task?.placement?.maxReplicasPerNode ||
      task?.placement?.preferences.length ||
      endpoint?.ports.some(port => port.mode === PublishMode.HOST && port.published > 0),
  )
}

/** Whether the command line turns off both kinds of Redis persistence. */
function isCache({ task }: ServiceSpec): boolean {
  const { image = '', command = [], args = [] } = task?.container ?? {}
  const words = [...command, ...args]
  const valueOf = (flag: string): string | undefined =>
    words.includes(flag) ? words[words.lastIndexOf(flag) + 1] : undefined
  // A configuration file or a script may turn on the append-only file.
  const hasOnlyFlags = /^(?:\S+-server )?--/.test(words.join(' ')) && !words.includes('--include')
  const appendOnly = valueOf('--appendonly') ?? (hasOnlyFlags ? 'no' : 'yes')
  return REDIS_IMAGE.test(image) && valueOf('--save') === '' && appendOnly === 'no'
}

function requireReplication(spec: ServiceSpec, { copies }: Volume): void {
  if (copies.filter(copy => !copy.unclaimed).length > 1) return
  const { image = '', command = [], args = [], env = [] } = spec.task?.container ?? {}
  if ([image, ...command, ...args, ...env].some(text => REPLICATION.test(text))) return
  throw objectError(
    'FailedPrecondition',
    `service ${specName(spec)}`,
    'each new replica would be a separate, empty database under the same name; keep one replica or, if it replicates or is only a cache, set max_replicas_per_node (--replicas-max-per-node) to 1',
  )
}

const isOnePerNode = ({ task }: ServiceSpec): boolean => task?.placement?.maxReplicasPerNode === 1
const replicasOf = (spec: ServiceSpec | null): number => (spec && maxReplicas(spec)) ?? 1
