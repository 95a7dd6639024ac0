// Compares the declared stack with the stored one, and stages every difference in the transaction.
// The later phases of a deploy therefore see the stack as it will be.
import type { Service, ServiceSpec } from '../../../../proto/index.ts'
import { ErrorCollector } from '../../../../runtime/error-collector.ts'
import { mapBackups } from '../../../../services/backup/destinations.ts'
import { groupsOf } from '../../../../services/group/group.ts'
import { isChange } from '../../../../services/stack/steps.ts'
import { admitAddedReplicas } from '../../../data/volumes/added-replicas.ts'
import { resolveRoutes } from '../../../routes/entries.ts'
import type { Tx } from '../../../state/store/types.ts'
import { admitServiceUpdate } from '../../admission/service.ts'
import { keepAnonymousVolumes } from '../data/anonymous-volumes.ts'
import { dataWarnings } from '../data/checks.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { deployKeptVolumes } from '../data/kept-volumes.ts'
import { returnRemovedVolumes } from '../data/returning-volumes.ts'
import { partsOf } from '../model/labels.ts'
import { deployIgnoredErrors } from '../services/migration-errors.ts'
import { recordMovedRoutes } from '../handover/routes.ts'
import { passedData } from '../model/holdings.ts'
import { beginHandovers } from '../handover/begin.ts'
import { moveLeftOverServices } from '../networks/steps.ts'
import { reserveNames } from '../networks/reserved-names.ts'
import { restartDependents } from '../services/restarts.ts'
import { recordSharedImages } from '../services/shared-images.ts'
import { type ApplyBackupSettings, deployVolume } from '../data/backup-settings.ts'
import { yieldAddresses } from '../networks/yielded-addresses.ts'
import type { StackComparison } from '../model/comparison.ts'
import { StackParts } from './parts.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import { deployModeChanges } from '../data/mode-changes.ts'
import { deployVolumeOptions } from '../data/volume-options.ts'
import { recordPromotion } from '../promotion/record.ts'
import { deployStackBackup } from '../backup/deploy.ts'

/** @throws StatusError if a declared object is invalid, or belongs to another stack */
export function compare(
  tx: Tx,
  declared: DeclaredStack,
  plan: StackPlanBuilder,
  applyBackupSettings: ApplyBackupSettings,
): StackComparison {
  const applySettings: ApplyBackupSettings = (current, volume, settings) =>
    applyBackupSettings(current, volume, settings, declared.isRollback)
  const { name, nowMs } = declared
  const parts = new StackParts(tx, declared, plan)
  const { before, replaced, updates } = parts
  stageResources(parts, declared)

  const stored = partsOf(tx, 'service', name)
  const earlier = stored.filter(({ retiring }) => !retiring)
  const groups = groupsOf(stored, tx.list('volume'))
  const served = resolveRoutes(tx)
  // Removals come first, so that a new service can use a removed service's port.
  const leaving = parts.takeOutUndeclared()
  stageServices(tx, parts, declared, plan)
  returnRemovedVolumes(tx, declared, before, plan)
  plan.warn(recordMovedRoutes(tx, partsOf(tx, 'service', name), served, nowMs))
  const handovers = beginHandovers(tx, declared, stored, before, groups)
  const retiring = stored.filter(({ id }) => tx.get('service', id)?.retiring)
  plan.warn(reserveNames(tx, name, stored, declared.isRollback))
  deployModeChanges(tx, declared, before, plan)
  stageVolumes(tx, parts, declared, plan, applySettings)
  deployVolumeOptions(tx, declared, { stored, before }, plan)
  parts.stack([...leaving, ...retiring.map(({ id }) => ({ kind: 'service', id }))], stored)
  deployStackBackup(tx, declared, plan, { secrets: parts.versions.secret, applySettings })
  const update = (service: Service, spec: ServiceSpec): Service | undefined =>
    updates.changed(service, spec, admitServiceUpdate)
  moveLeftOverServices(tx, name, before, update)
  yieldAddresses(tx, name, plan)
  restartDependents(tx, plan, before, update)
  recordPromotion(tx, declared, plan)
  if (!declared.isRollback) recordSharedImages(tx, before)
  plan.warn(deployIgnoredErrors(tx, declared, [...before.keys()]))
  plan.warn(dataWarnings(tx, earlier, before, passedData(handovers), declared))

  const specs = [...before.keys()].flatMap(id => tx.get('service', id)?.spec ?? [])
  const changes = plan.steps().filter(isChange)
  return { declared, stored, earlier, groups, before, replaced, handovers, specs, changes }
}

/** These errors are reported alone, because services that use the resources would add more. */
function stageResources(parts: StackParts, { networks, secrets, configs }: DeclaredStack): void {
  const errors = new ErrorCollector()
  for (const network of networks) errors.run(() => parts.network(network))
  for (const secret of secrets) errors.run(() => parts.payload('secret', secret))
  for (const config of configs) errors.run(() => parts.payload('config', config))
  errors.throwAny()
}

function stageServices(
  tx: Tx,
  parts: StackParts,
  declared: DeclaredStack,
  plan: StackPlanBuilder,
): void {
  const { services, warnings } = keepAnonymousVolumes(tx, declared.services, (stored, requested) =>
    parts.updates.replaces(stored, requested),
  )
  const errors = new ErrorCollector()
  for (const service of services) errors.run(() => parts.service(service))
  errors.throwAny()
  plan.warn(warnings)
}

function stageVolumes(
  tx: Tx,
  { versions, before }: StackParts,
  declared: DeclaredStack,
  plan: StackPlanBuilder,
  applySettings: ApplyBackupSettings,
): void {
  const errors = new ErrorCollector()
  for (const { volume, newId } of declared.volumes) {
    const versioned = mapBackups(volume, backup => ({
      ...backup,
      secret: versions.secret.get(backup.secret) ?? backup.secret,
    }))
    const deploy = { stack: declared.name, newId, applySettings }
    const step = errors.run(() => deployVolume(tx, versioned, deploy))
    if (step) plan.add(step)
  }
  errors.throwAny()
  admitAddedReplicas(tx, before)
  deployKeptVolumes(tx, declared, before, plan)
}
