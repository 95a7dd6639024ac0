// Tells the user when two versions could use a service's data at once, or soon will.
// @see docs/design/delivery.md#two-versions-on-one-volume
import { make } from '../../../../proto/codec.ts'
import {
  type Mount,
  type Service,
  type ServiceEffects,
  type ServiceSpec,
  type StackStep,
  UpdateOrder,
  v1,
} from '../../../../proto/index.ts'
import { PATH_LABEL, volumeOfMount } from '../../../../services/data/bound-volume.ts'
import { runsDatabase } from '../../../../services/data/databases.ts'
import { isSystemPath } from '../../../../services/data/host-path.ts'
import { sharesAllMounts, sharesData } from '../../../../services/data/shared-data.ts'
import { FILE_LABEL } from '../../../../services/project/project-path.ts'
import { desiredReplicas } from '../../../../services/service/service.ts'
import {
  declaresSharedData,
  isExplicitStartFirst,
  isExplicitStopFirst,
  suitsStartFirst,
} from '../../../../services/spec/default-order.ts'
import { sharingConflict } from '../../../../services/spec/validate-shared.ts'
import { writtenClaims } from '../../../../services/task/shutdown.ts'
import { databaseMount } from '../../../data/shared-database.ts'
import { volumeKey } from '../../../data/volumes/added-replicas.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { SHARED_DATA_RISK, sharedDataAnnouncement } from '../../admission/shared-data.ts'
import { updateOrder } from './order.ts'

const { Order } = v1.ServiceEffects

/** @param service has the staged spec */
export function sharedDataEffects(
  tx: ReadTx,
  old: Service,
  service: Service,
  order: ServiceEffects['order'],
): Pick<StackStep, 'marks' | 'details'> {
  const marks = sharedDataAnnouncement(old.spec, service.spec).map(text =>
    make(v1.StepMark, { kind: v1.StepMark.Kind.SECOND_WRITER, text }),
  )
  const advice = order === Order.STOP_FIRST ? adviceFor(tx, service) : undefined
  return { marks, details: advice ? [advice] : [] }
}

function adviceFor(tx: ReadTx, service: Service): string | undefined {
  const { id, spec } = service
  if (!spec) return undefined
  const database = databaseMount(tx, id, spec)
  if (declaresSharedData(spec))
    return database && !sharesData(spec)
      ? `two versions do not run at once on the database in ${database.source}`
      : undefined
  if (database || runsDatabase({ spec: spec.task }) || isExplicitStopFirst(spec.update))
    return undefined
  const mounts = writtenClaims(spec.task).map(({ mount }) => mount)
  if (mounts.length === 0 || !mounts.every(mount => mayBeShared(spec, mount))) return undefined
  // Replicas without the setting may each have a copy, and they usually cover for each other.
  const isSole = desiredReplicas(spec, service.scaling) === 1
  if (!isSole && !(sharesAllMounts(spec.task) && updateOrder(tx, service, undefined).interrupts))
    return undefined
  const declared = withDeclaration(spec, mounts)
  if (!suitsStartFirst(declared)) return undefined
  if (updateOrder(tx, { ...service, spec: declared }, undefined).order !== Order.START_FIRST)
    return undefined
  const keys = new Set(mounts.flatMap(mount => (mount.volumeShared ? [] : keyOf(tx, spec, mount))))
  const settings = [...keys].map(key => `${key}: { shared: true }`).join(', ')
  const lines = [
    ...(settings ? [`x-skein: { volumes: { ${settings} } }`] : []),
    ...(isExplicitStartFirst(spec.update) ? [] : ['deploy.update_config.order: start-first']),
  ]
  return `to update without an interruption, set ${lines.join(' and ')}; then ${SHARED_DATA_RISK}`
}

function mayBeShared(spec: ServiceSpec, mount: Mount): boolean {
  if (mount.volumeShared === false || isSystemPath(mount.source)) return false
  return sharingConflict(spec, { ...mount, volumeShared: true }) === undefined
}

/** Returns the spec that the managers would accept if the user followed the advice. */
function withDeclaration(spec: ServiceSpec, written: readonly Mount[]): ServiceSpec {
  const { task, update } = spec
  if (!task?.container || !update) return spec
  const mounts = task.container.mounts.map(mount =>
    written.includes(mount) ? { ...mount, volumeShared: true } : mount,
  )
  const { defaultOrder: _defaultOrder, ...settings } = update
  return {
    ...spec,
    task: { ...task, container: { ...task.container, mounts } },
    update: { ...settings, order: UpdateOrder.START_FIRST, sharesData: true },
  }
}

/** Returns the mount's key in `x-skein.volumes`. A relative path is stored as a volume. */
function keyOf(tx: ReadTx, spec: ServiceSpec, mount: Mount): string {
  const volume = volumeOfMount(mount)
  if (!volume) return mount.source
  const [record] = tx.byName('volume', volume.name)
  const labels = { ...record?.spec?.annotations?.labels, ...mount.volumeLabels }
  const path = labels[PATH_LABEL]
  if (path === undefined) return volumeKey(spec, mount.source)
  return volume.subpath === '' || FILE_LABEL in labels ? path : `${path}/${volume.subpath}`
}
