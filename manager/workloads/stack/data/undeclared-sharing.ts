// Docker Compose gives the replicas of a service one volume, and Swarm gives them one per node.
// Either guess can lose data, so the file has to say which it means.
// @see docs/workloads/volumes.md#replicas
import type { Service } from '../../../../proto/index.ts'
import { ErrorCollector } from '../../../../runtime/error-collector.ts'
import { objectError } from '../../../../runtime/errors.ts'
import type { DataClaim } from '../../../../services/data/claims.ts'
import {
  declaredSharing,
  serviceVolumeClaims,
  serviceVolumes,
} from '../../../../services/data/selections.ts'
import { PATH_LABEL } from '../../../../services/data/bound-volume.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isJob, maxReplicas } from '../../../../services/service/service.ts'
import { declaresCopies, volumeKey } from '../../../data/volumes/added-replicas.ts'
import { slotHome } from '../../../data/volumes/slot-home.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { StackComparison } from '../model/comparison.ts'

/** @throws StatusError FailedPrecondition with one line for each volume of each service */
export function checkDeclaredSharing(tx: ReadTx, { declared, before }: StackComparison): void {
  // A revision cannot be edited, and has run before.
  if (declared.isRollback) return
  const errors = new ErrorCollector()
  for (const [id, earlier] of before) {
    const service = tx.get('service', id)
    if (!service) continue
    for (const name of undeclaredVolumes(service))
      errors.run(() => {
        if (!getsSeparateCopies(tx, service, earlier, name)) return
        const object = `service ${nameOf(service)}`
        throw objectError('FailedPrecondition', object, choiceText(service, name))
      })
  }
  errors.throwAny()
}

/** Returns the named volumes that several replicas write to, without a word on how. */
function undeclaredVolumes({ spec }: Service): ReadonlySet<string> {
  if (!spec || isJob(spec) || (maxReplicas(spec) ?? 1) < 2) return new Set()
  const isOpen = ({ kind, name, writes, mount }: DataClaim): boolean =>
    kind === 'named' &&
    writes &&
    !(PATH_LABEL in mount.volumeLabels) &&
    !declaresCopies(spec, mount) &&
    declaredSharing(spec.task, name) === undefined
  return new Set(serviceVolumeClaims(spec).flatMap(claim => (isOpen(claim) ? claim.name : [])))
}

/** Whether the replicas would get a copy each, which they have not had so far. */
function getsSeparateCopies(
  tx: ReadTx,
  service: Service,
  earlier: Service | undefined,
  name: string,
): boolean {
  const [volume] = tx.byName('volume', name)
  // Data that is in use decides: added replicas share a sole copy (see added-replicas.ts), and a
  // renamed service inherits separate ones.
  if (volume?.copies.some(({ unclaimed }) => !unclaimed)) return false
  const hadReplicas = earlier?.spec && (maxReplicas(earlier.spec) ?? Infinity) > 1
  if (hadReplicas && serviceVolumes(earlier.spec).includes(name)) return false
  // No slot owns network storage, a volume that other services mount, or a sole unused copy.
  return Boolean(slotHome(tx, service, name).owner)
}

function choiceText({ spec }: Service, name: string): string {
  const key = spec ? volumeKey(spec, name) : name
  const line = (shared: boolean): string =>
    `"x-skein: { volumes: { ${key}: { shared: ${shared} } } }"`
  // The managers do not know the key of a volume that has a `name:`.
  const note = key === name ? ` (replace ${key} with the volume's key, if that differs)` : ''
  return `its replicas write to volume ${name}, which Docker Compose would share between them and Swarm would not; add ${line(true)} to the service to run all replicas on one node with one copy, or ${line(false)} to give each replica a node and a copy of its own${note}`
}
