// Applies a deploy's changes to the driver options of volumes, or warns that they have no effect.
// @see docs/design/volumes.md#changed-driver-options
import { type Mount, type Service, StackChange } from '../../../../proto/index.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import { dataLeftBehind } from '../../../../services/stack/step-marks.ts'
import { isRunnable } from '../../../../services/task/task.ts'
import {
  isRemote,
  type DriverSettings,
  hasSameSettings,
  isMountOnly,
  isReplaceable,
  recreateAdvice,
  settingsOf,
} from '../../../../services/data/volume-driver.ts'
import { declaredMounts, ensureVolume } from '../../../data/volumes/driver-options.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { type ServicesBefore, stagedServices } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'

interface VolumeUse {
  readonly service: Service
  readonly mount: Mount
}

/** @param stored all services of the stack before the deploy */
export function deployVolumeOptions(
  tx: Tx,
  declared: DeclaredStack,
  { stored, before }: { readonly stored: readonly Service[]; readonly before: ServicesBefore },
  plan: StackPlanBuilder,
): void {
  const earlier = usesByVolume(stored)
  const current = usesByVolume(stagedServices(tx, before))
  for (const [at, [name, uses]] of [...current].entries()) {
    const mount = uses[0]?.mount
    if (!mount) continue
    const want = settingsOf(mount)
    const [volume] = tx.byName('volume', name)
    const outdated = (earlier.get(name) ?? []).filter(
      use => !hasSameSettings(settingsOf(use.mount), want),
    )
    const old = outdated[0]?.mount
    const have = (old && !volume?.spec ? settingsOf(old) : volume?.spec) ?? want
    const isRecreatable = old && isMountOnly(have) && isReplaceable(settingsOf(old), want)
    if (isRecreatable) {
      const record = ensureVolume(tx, old, `${declared.newId}-o${at}`)
      const spec = record.spec && { ...record.spec, ...want }
      // Recorded copies would tie the tasks to a node, although a share is reachable from any node.
      const copies = isRemote(want.driver, want.options) ? [] : record.copies
      // The old device's marks would make the new one look like an empty stand-in for it.
      const marks = have.options['device'] === want.options['device'] ? record.marks : []
      tx.update('volume', { ...record, spec, copies, marks, isRecreated: true })
      planRecreation(plan, name, settingsOf(old), want)
      plan.warn(leftOverWarnings(tx, name, outdated, before))
    } else plan.warn(mismatchWarnings(tx, declared.name, name, { have, want, isChanged: !!old }))
  }
}

function usesByVolume(services: readonly Service[]): ReadonlyMap<string, readonly VolumeUse[]> {
  const uses = services
    .filter(({ rollout, oneOff }) => !rollout?.hookOf && !oneOff)
    .flatMap(service => declaredMounts(service.spec?.task).map(mount => ({ service, mount })))
  return Map.groupBy(uses, ({ mount }) => mount.source)
}

/** The options can contain passwords, so the plan does not quote them. */
function planRecreation(
  plan: StackPlanBuilder,
  name: string,
  from: DriverSettings,
  to: DriverSettings,
): void {
  const isMoved = from.options['device'] !== to.options['device']
  plan.add({
    kind: 'volume',
    name,
    change: StackChange.CHANGE,
    details: ['is recreated with its new driver options on each node, once its users have stopped'],
    marks: isMoved ? [dataLeftBehind('the files on its previous device are not copied')] : [],
  })
}

/** A service that is no longer in the file still mounts the old volume, and blocks its removal. */
function leftOverWarnings(
  tx: ReadTx,
  name: string,
  outdated: readonly VolumeUse[],
  declared: ServicesBefore,
): readonly string[] {
  return outdated
    .map(({ service }) => service)
    .filter(({ id }) => !declared.has(id) && tx.get('service', id))
    .filter(({ id }) => tx.tasksOfService(id).some(isRunnable))
    .map(
      service =>
        `volume ${name}: cannot be recreated while service ${nameOf(service)} uses it, so new tasks on the same node wait; to remove that service, run: skein service rm ${nameOf(service)}`,
    )
}

interface SettingsComparison {
  readonly have: DriverSettings
  readonly want: DriverSettings
  /** Whether this deploy changes the settings. */
  readonly isChanged: boolean
}

function mismatchWarnings(
  tx: ReadTx,
  stack: string,
  name: string,
  { have, want, isChanged }: SettingsComparison,
): readonly string[] {
  const [volume] = tx.byName('volume', name)
  const nodeIds = volume?.outdatedNodeIds.filter(id => tx.get('node', id)) ?? []
  const isDifferent = isChanged ? !hasSameSettings(have, want) : nodeIds.length > 0
  if (!isDifferent) return []
  const nodes = isChanged ? '' : ` on ${namesText(nodeIds.map(id => nodeNameOf(tx, id)).sort())}`
  return [
    `volume ${name}: the driver and driver_opts in the file are not in effect${nodes}, because an existing volume keeps its own; ${recreateAdvice(name, stack, have)}`,
  ]
}
