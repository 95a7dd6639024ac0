import type { Service, ServiceSpec } from '../../../proto/index.ts'
import { checkPorts, type PortRelease } from '../../allocator/ports.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { withDirectoryVolumes } from '../../data/volumes/directories/mounts.ts'
import { withRelocatedPaths } from '../../data/volumes/directories/relocated.ts'
import { transition } from './machine.ts'
import { withoutUnplaced } from '../../../services/service/autoscale.ts'
import { withWorkingRevision } from './working.ts'

interface RestoreOrigin {
  readonly nowMs: number
  readonly message: string
  readonly isReleased?: PortRelease
}

/**
 * Returns the service rolled back to an earlier spec. The rollback skips all phases and hooks.
 * @throws StatusError InvalidArgument if another service publishes one of the spec's ports
 */
export function rolledBackService(
  tx: ReadTx,
  service: Service,
  spec: ServiceSpec,
  { nowMs, message, isReleased }: RestoreOrigin,
  cause = '',
): Service {
  // Another service may have published the earlier spec's ports in the meantime.
  checkPorts(tx, spec, service.id, isReleased)
  const next = transition(
    withoutUnplaced(service, tx.tasksOfService(service.id)).service,
    {
      kind: 'rollBack',
      spec: withDirectoryVolumes(tx, withRelocatedPaths(tx, spec)),
      message,
      cause,
    },
    nowMs,
  )
  return withWorkingRevision(tx, service, next, nowMs)
}
