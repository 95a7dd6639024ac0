// Says in a deploy's plan what passes to which service, and when.
import { namesText } from '../../../../services/format/counted.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { interruption } from '../../../../services/stack/step-marks.ts'
import { retirementText } from '../../../../services/status/replacement.ts'
import { isMeshPort } from '../../../allocator/ingress.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { hasClients } from '../effects/clients.ts'
import { losesTasks } from '../effects/order.ts'
import { type StackComparison, stagedServices } from '../model/comparison.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import { hasServingTask } from './begin.ts'
import { excessText, fitsBeside, groupExcess, outageExcess } from './group-limit.ts'
import type { RecordedHandover } from '../model/holdings.ts'
import { heirFinder } from './virtual-ips.ts'

export function adviseHandovers(
  tx: ReadTx,
  comparison: StackComparison,
  plan: StackPlanBuilder,
): void {
  const { handovers, stored, groups } = comparison
  const members = new Set(groups.flatMap(({ services }) => services.map(({ id }) => id)))
  const stopping = new Set(handovers.flatMap(each => (each.stopsFirst ? each.from.id : [])))
  const described = handovers
    .map(each => ({
      ...each,
      holdings: each.holdings.filter(
        ([{ kind }]) => each.stopsFirst || kind === 'route' || kind === 'port',
      ),
    }))
    .filter(({ holdings }) => holdings.length > 0)
  for (const [to, own] of Map.groupBy(described, each => each.to)) {
    const step = { kind: 'service', name: nameOf(to) }
    for (const handover of own) {
      const old = nameOf(handover.from)
      const what = namesText([...new Set(handover.holdings.map(([held]) => held.name))])
      const isBySlot = members.has(handover.from.id) && hasPairedSlots(tx, handover)
      const stopsEarly = interrupts(handover) || stopping.has(handover.from.id)
      const isInterrupted =
        stopsEarly &&
        !isBySlot &&
        hasServingTask(tx, handover.from) &&
        (hasClients(tx, handover.from) || hasClients(tx, to)) &&
        (losesTasks(tx, handover.from) || leavesMesh(handover))
      const text = interrupts(handover)
        ? `${old} stops serving before ${nameOf(to)} starts, because only one of them can have ${what}`
        : `${old} stops for another service, possibly before ${nameOf(to)} serves ${what}`
      plan.add({
        ...step,
        details: [`takes over ${what} from ${old}${timingText(handover, isBySlot)}`],
        marks: isInterrupted ? [interruption(text)] : [],
      })
      markBlocked(tx, handover, what, plan)
    }
  }
  markEarlierHandovers(tx, comparison, plan)
  markCachingClients(tx, comparison, plan)
  const kept = stored
    .flatMap(({ id }) => tx.get('service', id) ?? [])
    .filter(it => it.retirement?.waitsFor)
  plan.warn(kept.map(old => `service ${nameOf(old)}: ${retirementText(old)}`))
}

function markBlocked(
  tx: ReadTx,
  handover: RecordedHandover,
  what: string,
  plan: StackPlanBuilder,
): void {
  const [old, next] = [handover.from, handover.to].map(({ id }) => tx.get('service', id))
  if (!old || !next || !interrupts(handover)) return
  const excess = groupExcess(tx, old, next) ?? outageExcess(tx, old, next)
  if (!excess) return
  const needsStop = handover.holdings.some(pair =>
    pair.every(it => it.port && !isMeshPort(it.port)),
  )
  const isBlocked = handover.stopsFirst || (needsStop && !fitsBeside(tx, old, next))
  if (!isBlocked) return
  plan.add({ kind: 'service', name: nameOf(next), blocked: excessText(old, what, excess) })
  const blocked = `group ${excess.group} cannot spare it while ${nameOf(next)} is down`
  if (excess.kind === 'outage') plan.add({ kind: 'service', name: nameOf(old), blocked })
}

/** A pruned service that an earlier deploy has left serving stops once its successor is prepared. */
function markEarlierHandovers(
  tx: ReadTx,
  { handovers, before }: StackComparison,
  plan: StackPlanBuilder,
): void {
  const described = new Set(handovers.map(({ from }) => from.id))
  for (const next of stagedServices(tx, before))
    for (const { serviceId, slots } of next.predecessors) {
      const old = tx.get('service', serviceId)
      if (!old?.retiring || described.has(old.id) || slots.length > 0 || !hasServingTask(tx, old))
        continue
      if (!hasClients(tx, old) && !hasClients(tx, next)) continue
      const text = `${nameOf(old)} stops serving before ${nameOf(next)} starts, to finish an earlier deploy`
      plan.add({ kind: 'service', name: nameOf(next), marks: [interruption(text)] })
    }
}

/** A successor cannot take over a virtual IP if it uses `dnsrr`, or is on another network. */
function markCachingClients(
  tx: ReadTx,
  { handovers, before }: StackComparison,
  plan: StackPlanBuilder,
): void {
  const declared = stagedServices(tx, before)
  const heirOf = heirFinder(tx, declared)
  const released = new Set(
    handovers
      .filter(({ from, stopsFirst }) => stopsFirst && !before.has(from.id))
      .filter(({ from }) => hasServingTask(tx, from))
      .filter(({ from }) => from.endpoint?.virtualIps.some(address => !heirOf(from, address)))
      .map(({ from }) => nameOf(from)),
  )
  for (const client of before.values()) {
    const server = client?.spec?.rollout?.dependsOn.find(({ service }) => released.has(service))
    if (!client || !server || !hasServingTask(tx, client)) continue
    const step = { kind: 'service', name: nameOf(client) }
    const end = plan.step(step)?.replacesTasks ? 'it is replaced' : 'you restart it'
    const text = `a task that has cached the virtual IP of ${server.service} cannot reach its successor until ${end}`
    plan.add({ ...step, marks: [interruption(text)] })
  }
}

function timingText(handover: RecordedHandover, isBySlot: boolean): string {
  if (isBySlot) return ', one replica at a time as its group allows'
  if (handover.stopsFirst) return ', which stops once the new task is prepared'
  return interrupts(handover) ? ', whose update frees it' : ' once it is ready'
}

/** Only the mesh can keep a port open while it passes from one service to another. */
function interrupts({ stopsFirst, holdings }: RecordedHandover): boolean {
  return stopsFirst || holdings.flat().some(({ port }) => port && !isMeshPort(port))
}

/** The mesh closes such a port at once, even if the old holder keeps its tasks. */
function leavesMesh({ holdings }: RecordedHandover): boolean {
  return holdings.some(
    ([held, wanted]) =>
      held.port && wanted.port && isMeshPort(held.port) && !isMeshPort(wanted.port),
  )
}

function hasPairedSlots(tx: ReadTx, { from, to }: RecordedHandover): boolean {
  const record = tx.get('service', to.id)?.predecessors.find(it => it.serviceId === from.id)
  return Boolean(record?.slots.length)
}
