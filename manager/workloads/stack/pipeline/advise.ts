// Adds the consequences of the staged changes to the plan. It only reads, and rejects nothing.
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { tiedMemberWarnings } from '../../../../services/group/tied-members.ts'
import { versionOf } from '../../../../services/docker/images/version.ts'
import { isRecordOf } from '../../../../services/image/build-records.ts'
import { tagWarnings } from '../../../../services/spec/tag-warnings.ts'
import { holderWarnings } from '../../../data/volumes/holders/placement.ts'
import { layoutNotices } from '../../../data/volumes/layout-notices.ts'
import { hasUnbuiltImage } from '../../../nodes/engines/image-id.ts'
import { cloneOf } from '../../../state/copies.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { autoscaleWarnings } from '../../admission/autoscale.ts'
import { failoverWarnings } from '../../../relocation/failover/policy.ts'
import { destinationWarnings } from '../../../relocation/failover/readiness.ts'
import { adviceFor } from '../services/advice.ts'
import { addServiceEffects } from '../effects/services.ts'
import { addVolumeSteps } from '../effects/volumes.ts'
import { groupWarnings, quorumWarnings } from '../groups/checks.ts'
import { groupSteps } from '../groups/steps.ts'
import { failedImageWarnings } from '../history/failed-images.ts'
import { StackPeers } from '../services/peers.ts'
import { adviseHandovers } from '../handover/steps.ts'
import { volumesOfDeploy, volumesWithPolicy } from '../data/backup-settings.ts'
import { describeJointStops } from '../effects/joint-stops.ts'
import { describeNetworkMoves } from '../networks/steps.ts'
import { describeTakenAddresses } from '../networks/yielded-addresses.ts'
import { type StackComparison, stagedServices } from '../model/comparison.ts'
import { partsOf } from '../model/labels.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import { blockedByData } from '../../../scheduler/data-groups/blocked.ts'
import { adviseStackBackup } from '../backup/deploy.ts'
import { plannedBackupGaps } from '../../../data/volumes/backup/gaps.ts'
import { backupGapText } from '../../../../services/status/backups.ts'

export function advise(tx: ReadTx, comparison: StackComparison, plan: StackPlanBuilder): void {
  const { declared, stored, earlier, groups, before, replaced } = comparison
  const peers = new StackPeers(stored)
  for (const change of replaced) {
    const advice = adviceFor(tx, { ...change, peers })
    plan.add({ kind: 'service', name: nameOf(change.after), ...advice })
  }
  describeNetworkMoves(tx, declared.name, plan)
  describeJointStops(tx, comparison, plan)
  describeTakenAddresses(tx, declared.name, plan)
  adviseHandovers(tx, comparison, plan)
  for (const [name, blocked] of blockedByData(tx, before))
    plan.add({ kind: 'service', name, blocked })
  for (const step of groupSteps(tx, declared.name)) plan.add(step)
  if (!declared.isRollback) plan.warn(groupWarnings(tx, declared.name, groups))
  plan.warn(quorumWarnings(tx, earlier))
  const locations = declared.locations?.map(({ location }) => location) ?? []
  const services = partsOf(tx, 'service', declared.name)
  plan.remark(tiedMemberWarnings(services, tx.list('volume'), { locations }))
  for (const [id, old] of before) {
    const texts = autoscaleWarnings(old, tx.get('service', id))
    plan.warn(texts.map(text => `service ${nameOf(old)}: ${text}`))
  }
  plan.warn(failedImageWarnings(tx, comparison))
  plan.warn(backupWarnings(tx, comparison))
  adviseStackBackup(tx, declared, plan)
  plan.warn(plannedGapWarnings(tx, comparison))
  plan.remark(tagRemarks(tx, comparison))
  for (const service of stagedServices(tx, before))
    plan.remark(layoutNotices(tx, service).map(text => `service ${nameOf(service)}: ${text}`))
  addVolumeSteps(tx, comparison, plan)
  // This comes last, because it takes the marks of the other steps into account.
  addServiceEffects(tx, comparison, plan)
}

/**
 * A Git link keeps the deployed image while its name is unchanged, so it needs no such remark.
 * Neither does a build that the stack has pushed, which stays even if its tag moves, or a sealed
 * copy, which starts with its source's images.
 */
function tagRemarks(tx: ReadTx, { declared, specs }: StackComparison): readonly string[] {
  if (!declared.isRollback && tx.byName('link', declared.name)[0]?.paused === '') return []
  if (cloneOf(tx, declared.name)) return []
  const { name, buildRecords = [] } = declared
  const records = [...buildRecords, ...(tx.byName('stack', name)[0]?.builds ?? [])]
  const promoted = new Set(declared.promotion?.images.map(({ service }) => service))
  return specs
    .filter(spec => !hasUnbuiltImage(spec) && !promoted.has(specName(spec)))
    .filter(spec => !records.some(record => isRecordOf(record, versionOf(spec.task?.container))))
    .flatMap(spec => tagWarnings(spec, name).map(text => `service ${specName(spec)}: ${text}`))
}

function backupWarnings(tx: ReadTx, { declared, specs }: StackComparison): readonly string[] {
  const managed = volumesWithPolicy(tx, declared.name)
  return [
    ...managed.flatMap(volume => failoverWarnings(tx, volume)),
    ...managed.flatMap(volume => holderWarnings(tx, volume)),
    ...destinationWarnings(tx, volumesOfDeploy(tx, declared.name, specs), declared.nowMs),
  ]
}

function plannedGapWarnings(tx: ReadTx, comparison: StackComparison): readonly string[] {
  const { declared, specs, before } = comparison
  const services = stagedServices(tx, before)
  return volumesOfDeploy(tx, declared.name, specs).flatMap(volume =>
    services.flatMap(service => {
      const image = declared.images?.get(nameOf(service))
      const targets = image?.pinnedVolumeTargets ?? image?.volumeTargets
      return plannedBackupGaps(tx, volume, service, targets).map(gap => backupGapText(volume, gap))
    }),
  )
}
