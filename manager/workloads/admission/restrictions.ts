// Rejects a service whose restrictions the cluster would drop.
import { NodeRole, type ServiceSpec } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { setsUmask, UMASK_ENGINE } from '../../../services/container/umask.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { stepsOf } from '../../../services/release/pre-start.ts'
import { requireUpgraded } from '../../state/peer-release.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { isManual } from '../../../services/schedule/manual.ts'

/**
 * Checks only the settings that `before` lacks, so that a change of nodes never prevents scaling.
 * @throws StatusError FailedPrecondition
 */
export function checkRestrictions(tx: ReadTx, spec: ServiceSpec, before: ServiceSpec | null): void {
  const [container, stored] = [spec.task?.container, before?.task?.container]
  const what = `service ${specName(spec)}`
  if (container?.cgroupnsMode && !stored?.cgroupnsMode)
    requireUpgraded(tx.list('node'), `${what}: cgroup`)
  if (isManual(spec.schedule) && !isManual(before?.schedule))
    requireUpgraded(tx.list('node'), `${what}: a manual job`)
  if (spec.schedule?.scheduledOnly && !before?.schedule?.scheduledOnly)
    requireUpgraded(tx.list('node'), `${what}: "manual: false"`)
  const hasOverrides = (each: ServiceSpec | null): boolean =>
    stepsOf(each).some(({ overrides }) => overrides)
  if (hasOverrides(spec) && !hasOverrides(before))
    requireUpgraded(
      tx.list('node').filter(({ role }) => role === NodeRole.MANAGER),
      `${what}: overriding an inherited setting in a pre_start step`,
    )
  if (container?.umask === undefined || stored?.umask !== undefined) return
  const nodes = tx.list('node')
  requireUpgraded(nodes, `${what}: umask`)
  const versions = nodes.flatMap(({ description }) => description?.engine?.apiVersion || [])
  if (versions.length === 0 || versions.some(setsUmask)) return
  throw objectError(
    'FailedPrecondition',
    what,
    `umask requires ${UMASK_ENGINE}, which no node has; upgrade an engine, or set the umask in the entrypoint instead`,
  )
}
