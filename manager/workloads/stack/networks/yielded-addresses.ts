// Takes the addresses that a deploy declares away from the virtual IPs and tasks of its stack that
// were allocated them. Workloads outside the stack keep theirs.
// @see docs/design/network.md#declared-addresses
import { make } from '../../../../proto/codec.ts'
import {
  type Service,
  StackChange,
  type StackStep,
  type Task,
  v1,
} from '../../../../proto/index.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isRunnable, taskName } from '../../../../services/task/task.ts'
import { type AddressUse, claimOn, mustYield } from '../../../allocator/claims.ts'
import {
  addressesOf,
  memberHolds,
  networksOf,
  virtualIpsOf,
} from '../../../allocator/held-addresses.ts'
import { hasStaticAddress } from '../../../allocator/settle.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { replacementOutcome } from '../effects/clients.ts'
import { handoverOrder } from '../effects/order.ts'
import { partsOf, stackOf } from '../model/labels.ts'
import { cachedAddressTexts } from '../services/lost-peers.ts'
import { StackPeers } from '../services/peers.ts'
import { workloadText } from '../../networks/users.ts'
import type { StackPlanBuilder } from '../model/plan.ts'

/** Call this once the stack's networks and services have been written to `tx`. */
export function yieldAddresses(tx: Tx, stack: string, plan: StackPlanBuilder): void {
  const stored = partsOf(tx, 'service', stack)
  // Everything is decided before the first write, which would invalidate the index of claims.
  const changes = stored.map(service => yieldOf(tx, service))
  for (const { before, after, tasks, texts } of changes) {
    if (after !== before) tx.update('service', after)
    for (const task of tasks) tx.update('task', { ...task, displaced: true })
    if (texts.length === 0) continue
    const step = { kind: 'service', name: nameOf(before) }
    const { change, replacesTasks } = plan.step(step) ?? {}
    if (change === undefined) continue
    const peers = new StackPeers(stored)
    plan.add({
      ...step,
      change: change === StackChange.KEEP ? StackChange.CHANGE : change,
      details: [...texts, ...cachedAddressTexts(tx, { before, after, peers })],
      ...(tasks.length > 0 && !replacesTasks && replacementOf(tx, before, tasks)),
    })
  }
}

/** Describes how a task is replaced by one with the same spec. */
function replacementOf(
  tx: ReadTx,
  service: Service,
  tasks: readonly Task[],
): Pick<StackStep, 'effects' | 'marks'> {
  const { START_FIRST, STOP_FIRST } = v1.ServiceEffects.Order
  const running = tx.tasksOfService(service.id).filter(isRunnable)
  const [orderReason = ''] = tasks
    .map(task => handoverOrder(tx, service, task, false))
    .flatMap(each => (each.overlaps ? [] : each.reason))
  const order = orderReason === '' ? START_FIRST : STOP_FIRST
  const hasGap = order === STOP_FIRST && running.length === 1
  const text = 'its only task is replaced; to avoid that, declare an address that is not in use'
  const gap = hasGap ? replacementOutcome(tx, service, text) : undefined
  return {
    effects: make(v1.ServiceEffects, { order, orderReason, ...gap?.effects }),
    marks: gap?.marks ?? [],
  }
}

interface AddressYield {
  readonly before: Service
  readonly after: Service
  readonly tasks: readonly Task[]
  readonly texts: readonly string[]
}

function yieldOf(tx: ReadTx, before: Service): AddressYield {
  const yields = (use: AddressUse): boolean => mustYield(tx, before, use)
  const cause = (use: AddressUse): string => {
    const claim = claimOn(tx, use)
    return claim ? `${nameOf(claim.service)} declares` : 'its network no longer allocates'
  }
  const virtual = virtualIpsOf(before).filter(yields)
  const held = tx
    .tasksOfService(before.id)
    .filter(task => isRunnable(task) && !task.displaced)
    .flatMap(task => {
      // A static address is left alone, because it passes to another service in a handover.
      const use = usesOf(task).find(each => !hasStaticAddress(task, each.networkId) && yields(each))
      return use ? { task, use } : []
    })
  let after = before
  if (before.endpoint && virtual.length > 0) {
    const virtualIps = before.endpoint.virtualIps.filter(each => !virtual.includes(each))
    after = { ...after, endpoint: { ...before.endpoint, virtualIps } }
  }
  const { identities } = before
  const addresses = identities?.addresses.filter(
    each => !addressesOf(each).some(address => yields({ ...each, address })),
  )
  if (identities && addresses && addresses.length < identities.addresses.length)
    after = { ...after, identities: { ...identities, addresses } }
  const texts = [
    ...virtual.map(use => `gets another virtual IP, because ${cause(use)} ${use.address}`),
    ...held.map(
      ({ task, use }) => `replaces ${taskName(task)}, because ${cause(use)} ${use.address}`,
    ),
  ]
  return { before, after, tasks: held.map(({ task }) => task), texts }
}

/** Says which services cannot start, because something outside the stack has their address. */
export function describeTakenAddresses(tx: ReadTx, stack: string, plan: StackPlanBuilder): void {
  const report = (uses: readonly AddressUse[], holder: () => string): void => {
    for (const use of uses) {
      const service = claimOn(tx, use)?.service
      if (!service || stackOf(service) !== stack) continue
      const blocked = `its address ${use.address} is in use by ${holder()}; choose another address, or disconnect that workload from the network`
      plan.add({ kind: 'service', name: nameOf(service), blocked })
    }
  }
  const services = tx.list('service')
  if (!services.some(each => stackOf(each) === stack && networksOf(each).length > 0)) return
  for (const service of services.filter(each => stackOf(each) !== stack)) {
    const tasks = tx.tasksOfService(service.id).filter(isRunnable)
    const uses = [...virtualIpsOf(service), ...memberHolds(service), ...tasks.flatMap(usesOf)]
    report(uses, () => workloadText(tx, 'service', service))
  }
  for (const task of tx.list('task').filter(isRunnable)) {
    const container = tx.get('container', task.containerWorkloadId)
    if (container) report(usesOf(task), () => workloadText(tx, 'container', container))
  }
}

function usesOf({ networks, slot }: Task): readonly AddressUse[] {
  return networks.flatMap(each =>
    addressesOf(each).map(address => ({ networkId: each.networkId, address, slot })),
  )
}
