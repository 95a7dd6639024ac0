// Decides which nodes will store a deploy's data, before the deploy's services are written to the
// store.
import { make } from '../../../proto/codec.ts'
import { type Service, type ServiceSpec, v1 } from '../../../proto/index.ts'
import { mountedVolumes, pathsOfService } from '../../../services/data/selections.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { ClusterView } from '../cluster-view.ts'
import type { SchedulerNodeInfo } from '../node-info.ts'
import { assign } from '../place.ts'
import { bestNode, missingTasks } from './best-node.ts'
import { groupOf, hardFilters, filterNodes } from './group.ts'
import { byName, type DataGroupMember, memberOf } from './member.ts'

/**
 * Maximum number of simulated tasks per service. A node with this many tasks is considered full
 * when nodes are compared.
 */
const MODELS_MAX = 1_000

/**
 * Chooses a node for each non-global service that mounts a node volume or a host path. Members of a
 * data group are assigned the same node. The result depends only on the arguments.
 *
 * @param specs service specs with defaults applied; they replace stored services of the same name
 * @param options.preferred node IDs by service name. A preferred node is chosen for the service's
 * group whenever the hard requirements allow it, regardless of its free capacity.
 * @returns node IDs by service name. A service is omitted if no ready node satisfies its hard
 * requirements.
 */
export function chooseNodes(
  tx: ReadTx,
  specs: readonly ServiceSpec[],
  options: { readonly nowMs: number; readonly preferred?: ReadonlyMap<string, string> },
): ReadonlyMap<string, string> {
  const { nowMs, preferred = new Map<string, string>() } = options
  const chosen = new Map<string, string>()
  if (!specs.some(({ task }) => task?.container?.mounts.length)) return chosen
  const view = ClusterView.of(tx)
  const current = new Map<string, ReadonlySet<number>>()
  const declared = specs.flatMap(spec => {
    const service = replaceService(tx, view, spec)
    const member = memberOf(service)
    if (!member || !hasData(spec, member)) return []
    current.set(member.id, new Set(view.nodesOf(member.id)))
    for (const { id } of tx.tasksOfService(member.id)) view.removeTask(id)
    return [member]
  })
  const names = new Set(declared.map(({ name }) => name))
  for (const first of inOrder(declared, view, preferred)) {
    if (chosen.has(first.name)) continue
    const group = groupOf(first, first.model, view)
    const members = group.members.filter(({ name }) => !chosen.has(name))
    const wanted = members.flatMap(({ name }) => view.nodes.get(preferred.get(name) ?? '') ?? [])
    const used = new Set(members.flatMap(({ id }) => [...(current.get(id) ?? [])]))
    const best = (accepts: (info: SchedulerNodeInfo) => boolean): SchedulerNodeInfo | undefined =>
      bestNode(group, first.model, view, { nowMs, accepts })
    const info =
      wanted.find(each => each.isReady && group.nodes.includes(each)) ??
      best(({ number }) => used.has(number)) ??
      best(() => true)
    if (!info) continue
    for (const member of members) {
      if (names.has(member.name)) chosen.set(member.name, info.node.id)
      placeModels(member, info, view)
    }
  }
  return chosen
}

function replaceService(tx: ReadTx, view: ClusterView, spec: ServiceSpec): Service {
  const name = specName(spec)
  const [before] = tx.byName('service', name)
  const after = { ...(before ?? make(v1.Service, { id: `new/${name}` })), spec }
  view.apply({ kind: 'service', before, after })
  return after
}

function hasData(spec: ServiceSpec, { model }: DataGroupMember): boolean {
  return pathsOfService(spec).length > 0 || mountedVolumes(model).length > 0
}

/**
 * Sorts services so that those with the fewest eligible nodes are placed first, which lets the
 * other services spread around them.
 */
function inOrder(
  members: readonly DataGroupMember[],
  view: ClusterView,
  preferred: ReadonlyMap<string, string>,
): readonly DataGroupMember[] {
  const all = [...view.nodes.values()]
  const choicesOf = ({ name, model }: DataGroupMember): number =>
    preferred.has(name) ? 0 : filterNodes(all, hardFilters(model, view)).length
  return members
    .map(member => ({ member, choices: choicesOf(member) }))
    .sort((a, b) => a.choices - b.choices || byName(a.member, b.member))
    .map(({ member }) => member)
}

function placeModels(member: DataGroupMember, info: SchedulerNodeInfo, view: ClusterView): void {
  const { model } = member
  const count = Math.min(missingTasks(member, view), MODELS_MAX)
  // A service with zero replicas still determines where its volumes are stored.
  if (count === 0) view.volumes.plan(model, info.node.id)
  for (let slot = 1; slot <= count; slot++)
    assign({ ...model, id: `${model.id}/${slot}`, slot }, info, view)
}
