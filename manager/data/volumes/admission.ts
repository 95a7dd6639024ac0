import { type Mount, MountType, type ServiceSpec } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { ownerOf } from '../../state/owner.ts'
import { requireEngineVolume } from './directories/limits.ts'
import { foldName } from '../../state/store/kinds.ts'
import type { ReadTx } from '../../state/store/types.ts'

/**
 * Checks the volumes of a service against the store.
 * @param before the service's stored spec; volumes it already mounts are not checked again
 * @throws StatusError NotFound, AlreadyExists, FailedPrecondition
 */
export function checkVolumes(
  tx: ReadTx,
  spec: ServiceSpec,
  before: ServiceSpec | null = null,
): void {
  checkStackVolumes(tx, spec, before)
  const mounts = spec.task?.container?.mounts ?? []
  for (const { type, source } of mounts)
    if (type === MountType.VOLUME) requireEngineVolume(tx, source)
}

/**
 * Rejects a stack service that mounts an external volume that does not exist (it would start with
 * an empty volume), or that declares a volume owned by another stack. Mounts of external volumes
 * have no stack label, even when the Docker CLI creates them.
 */
function checkStackVolumes(tx: ReadTx, spec: ServiceSpec, before: ServiceSpec | null): void {
  if (spec.annotations?.labels[STACK_LABEL] === undefined) return
  const what = `service ${spec.annotations.name}`
  const known = new Set((before?.task?.container?.mounts ?? []).map(({ source }) => source))
  for (const mount of spec.task?.container?.mounts ?? []) {
    const { source } = mount
    if (mount.type !== MountType.VOLUME || known.has(source)) continue
    const [volume] = tx.byName('volume', source)
    if (!volume && isExternal(mount))
      throw new StatusError(
        'NotFound',
        `${what}: external volume ${source} not found; create it first: skein volume create ${source}`,
      )
    const stack = mount.volumeLabels[STACK_LABEL]
    if (!volume || stack === undefined) continue
    const owner = ownerOf(tx, 'volume', volume)
    if (![stack, source].map(foldName).includes(foldName(owner)))
      throw new StatusError(
        'AlreadyExists',
        `${what}: volume ${source} belongs to stack ${owner}; declare it as external to share it, or rename it`,
      )
  }
}

function isExternal({ source, volumeDriver, volumeLabels }: Mount): boolean {
  const isNamed = source !== '' && !source.includes('{{')
  return isNamed && volumeDriver === '' && volumeLabels[STACK_LABEL] === undefined
}
