// Deploys a stack's networks. A network is changed in place if possible, and otherwise replaced.
// @see docs/design/network.md#changing-a-stacks-network
import { make } from '../../../../proto/codec.ts'
import {
  type Network,
  type NetworkSpec,
  StackChange,
  type StackStep,
  v1,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { objectError } from '../../../../runtime/errors.ts'
import { namesText } from '../../../../services/format/counted.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { maxReplicas } from '../../../../services/service/service.ts'
import { subnetsOf } from '../../../../services/net/subnets.ts'
import { fixedAddresses } from '../../../allocator/held-addresses.ts'
import {
  asReplaced,
  overlapsNetwork,
  replacedBy,
  successorName,
} from '../../../allocator/replaced-networks.ts'
import type { Tx } from '../../../state/store/types.ts'
import { checkFree, withSubnets } from '../../admission/network.ts'
import type { DeclaredResource, DeclaredStack } from '../model/declared.ts'
import { partsOf, stackOf } from '../model/labels.ts'
import { addedSubnets, changedInPlace, changedSettings, replacementSpec } from './settings.ts'
import { outsideWorkloads } from '../../networks/users.ts'
import { requireOwnedByStack, requireExternalExists, nodesWithNetwork } from '../model/ownership.ts'
import { stepContent } from '../model/plan.ts'

interface DeployedNetwork extends Pick<StackStep, 'change' | 'details' | 'revealed'> {
  readonly id: string
}

/** @returns undefined if the network is external */
export function deployNetwork(
  tx: Tx,
  stack: DeclaredStack,
  { name, spec, newId }: DeclaredResource<NetworkSpec>,
): DeployedNetwork | undefined {
  if (spec === undefined) {
    // An exported file refers to a network by ID if the user is not allowed to view that network.
    const external = tx.byName('network', name)[0] ?? tx.get('network', name)
    requireExternalExists('network', name, external, nodesWithNetwork(tx.list('node'), name))
    return undefined
  }
  const [found] = tx.byName('network', name)
  if (found) requireOwnedByStack(stack.name, 'network', found)
  // A network that is renamed in the file, and keeps its subnet, is replaced too.
  for (const other of partsOf(tx, 'network', stack.name))
    if (!isDeclared(stack, other) && !successorName(other) && overlapsNetwork(spec, other))
      replaceNetwork(tx, stack, other, name)

  const claimed = staticAddresses(stack, name)
  const inPlace = (network: Network): Network | undefined =>
    changedInPlace(tx, network, spec, claimed)
  // A rollback returns to the network that the remaining old tasks are on, and a renamed network
  // is kept if it can take the new settings.
  const returning = partsOf(tx, 'network', stack.name).find(
    old => successorName(old) === name && (!found || hasSettings(old, spec)) && inPlace(old),
  )
  const reused = found && hasSettings(found, spec) ? found : (returning ?? found)
  const changed = reused && inPlace(reused)
  if (found && changed?.id !== found.id) replaceNetwork(tx, stack, found, name)
  const next = changed ?? {
    ...make(v1.Network, { id: newId }),
    spec: found ? replacementSpec(found, spec) : spec,
  }
  storeNetwork(tx, stack, { ...next, declaredSubnets: declaredSubnets(stack, found, spec) })

  if (!found?.spec || !next.spec) return { id: next.id, change: StackChange.ADD, details: [] }
  const [before, after] = [found.spec, next.spec]
  const isUndeclared = spec.ipam.length === 0 && !equal(before.ipam, after.ipam)
  const kept = isUndeclared && next.subnet !== '' ? [`keeps subnet ${next.subnet}`] : []
  const content = stepContent(revealsValues => ({
    details: [...changedSettings(before, after, revealsValues), ...kept],
  }))
  const isSame = content.details.length === 0 && next.id === found.id
  return { id: next.id, change: isSame ? StackChange.KEEP : StackChange.CHANGE, ...content }
}

/** @throws StatusError InvalidArgument if a subnet is not available */
function storeNetwork(tx: Tx, stack: DeclaredStack, next: Network): void {
  const stored = tx.get('network', next.id)
  if (!next.spec || equal(stored, next)) return
  if (stored?.subnet) {
    const present = subnetsOf(stored).map(({ subnet }) => subnet)
    const gained = next.spec.ipam.filter(({ subnet }) => !present.includes(subnet))
    if (gained.length > 0) withSubnets(tx, stored, gained)
  } else if (!equal(stored?.spec, next.spec)) {
    const { spec } = next
    checkFree(
      tx,
      spec,
      nameOf(next),
      other => other.id === next.id || isVacated(stack, other, spec),
    )
  }
  if (stored) tx.update('network', next, { spec: !equal(stored.spec, next.spec) })
  else tx.create('network', next)
}

/** Whether the deploy takes the subnets that `spec` asks for away from another network. */
function isVacated(stack: DeclaredStack, other: Network, spec: NetworkSpec): boolean {
  if (stackOf(other) !== stack.name) return false
  if (successorName(other) !== undefined) return true
  // Two networks may exchange their subnets.
  const own = stack.networks.find(({ name }) => name === nameOf(other))?.spec
  const declared = own && { ...make(v1.Network, {}), spec: own }
  return (
    !!declared &&
    own.ipam.length > 0 &&
    !hasSettings(other, own) &&
    !overlapsNetwork(spec, declared)
  )
}

/** @throws StatusError FailedPrecondition if workloads outside the stack use the network */
function replaceNetwork(tx: Tx, stack: DeclaredStack, old: Network, successor: string): void {
  const fail = (problem: string): never => {
    throw objectError('FailedPrecondition', `network ${nameOf(old)}`, problem)
  }
  if (old.spec?.ingress)
    fail(
      `a deploy cannot replace the ingress network; run: skein network update ${nameOf(old)} --subnet CIDR`,
    )
  const outside = outsideWorkloads(tx, stack.name, old.id)
  if (outside.length > 0)
    fail(
      `this change needs a new network, but it is also used outside the stack, by ${namesText(outside)}; disconnect or remove such workloads first, or use a different name and subnet`,
    )
  for (const each of [...replacedBy(tx, old.id), old])
    tx.update('network', asReplaced(each, successor), { spec: true })
}

function isDeclared({ networks }: DeclaredStack, network: Network): boolean {
  return networks.some(({ name }) => name === nameOf(network) || name === network.id)
}

function hasSettings(network: Network, spec: NetworkSpec): boolean {
  const wanted = { ...replacementSpec(network, spec), annotations: null }
  return equal({ ...network.spec, annotations: null }, wanted)
}

/** A revision includes subnets that were added later, and a rollback must not declare those. */
function declaredSubnets(
  { isRollback }: DeclaredStack,
  found: Network | undefined,
  spec: NetworkSpec,
): readonly string[] {
  const added = found && isRollback ? addedSubnets(found).map(({ subnet }) => subnet) : []
  return spec.ipam.map(({ subnet }) => subnet).filter(subnet => !added.includes(subnet))
}

function staticAddresses({ services }: DeclaredStack, network: string): ReadonlySet<string> {
  return new Set(
    services.flatMap(({ spec }) =>
      (spec.task?.networks ?? [])
        .filter(({ target }) => target === network)
        .flatMap(({ addresses }) => fixedAddresses(addresses, maxReplicas(spec) ?? 0)),
    ),
  )
}
