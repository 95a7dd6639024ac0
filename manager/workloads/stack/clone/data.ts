// Finds the source's data that a copy starts with, on each node that has some.
// @see docs/design/clones.md#what-is-copied
import { hash } from 'node:crypto'
import { make } from '../../../../proto/codec.ts'
import {
  type CheckpointData,
  type CloneData,
  type Stack,
  type UncoveredData,
  v1,
} from '../../../../proto/index.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { variesWith } from '../../../../services/data/claims.ts'
import { keptVolumesOf } from '../../../../services/data/kept-volumes.ts'
import { claimsOf } from '../../../../services/data/task-claims.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { isLostNode } from '../../../../services/node/node.ts'
import { isPerNode, isSameSlot } from '../../../../services/task/task.ts'
import { overlapOf } from '../../../data/checkpoints/overlap.ts'
import { homeNodeIds } from '../../../data/volumes/restore/state.ts'
import { servicesOf } from '../../../revisions/stacks.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import type { ClonedAnonymousVolumes, ClonedData, ClonedVolume } from '../seal/data.ts'

const { Reason } = v1.UncoveredData

export type LocatedData = CloneData & { readonly origin: CheckpointData }

export interface CloneContents {
  readonly data: readonly LocatedData[]
  /** The source's data that the copy starts without. */
  readonly empty: readonly UncoveredData[]
}

export interface CloneTarget {
  /** The copy's name. */
  readonly name: string
  /** See StackClone.id. */
  readonly id: string
  readonly mapping: readonly ClonedData[]
  /** The data in the backup that the copy starts with, which the source may no longer use. */
  readonly backedUp: readonly CheckpointData[]
}

/** A volume that the source has never used is not listed, because it is empty there too. */
export function locateData(tx: ReadTx, source: Stack, target: CloneTarget): CloneContents {
  const located = target.mapping.flatMap(each =>
    each.kind === 'volume' ? volumeData(tx, source, each, target) : anonymousData(tx, each, target),
  )
  // As for a checkpoint, one lost node must not prevent every copy of a global service.
  const lost = located.filter(
    ({ origin, owners }) =>
      origin.slot === 0 && owners.length === 0 && isLostNode(tx.get('node', origin.nodeId)),
  )
  return withoutData({ data: located, empty: [] }, lost, Reason.LOST_NODE)
}

/** Leaves out what the source's file excludes from checkpoints, because it may be too large. */
export function withoutExcluded(tx: ReadTx, source: Stack, all: CloneContents): CloneContents {
  const exclude = source.checkpointSettings?.exclude ?? []
  const paths = { stack: nameOf(source), services: [], exclude, volumes: [] }
  const excluded = all.data.filter(({ origin }) => exclude.includes(origin.name))
  const { data, empty } = withoutData(all, excluded, Reason.EXCLUDED)
  const inner: UncoveredData[] = []
  const narrowed = data.map(each => {
    const [volume] = tx.byName('volume', each.origin.volume)
    const overlap = volume && overlapOf(tx, paths, volume)
    const skipped = overlap?.scope?.skipped ?? []
    if (!overlap || skipped.length === 0) return each
    inner.push(...overlap.omitted.filter(({ reason }) => reason === Reason.EXCLUDED))
    // Unlike a checkpoint, a copy needs the project's own files too.
    return { ...each, origin: { ...each.origin, scope: { only: [''], skipped } } }
  })
  return { data: narrowed, empty: distinct([...empty, ...inner]) }
}

export function withoutData(
  { data, empty }: CloneContents,
  omitted: readonly LocatedData[],
  reason: UncoveredData['reason'],
): CloneContents {
  return {
    data: data.filter(each => !omitted.includes(each)),
    empty: distinct([...empty, ...omitted.map(({ origin }) => ({ name: origin.name, reason }))]),
  }
}

function distinct(data: readonly UncoveredData[]): readonly UncoveredData[] {
  return [...new Map(data.map(each => [each.name, each])).values()]
}

function volumeData(
  tx: ReadTx,
  source: Stack,
  { name, volume, spec }: ClonedVolume,
  target: CloneTarget,
): readonly LocatedData[] {
  const [stored] = tx.byName('volume', volume)
  const perNode = nodesWithOwnCopy(tx, source, volume)
  const ownersOn = (nodeId: string): readonly string[] => {
    const claimed = stored?.copies.filter(copy => copy.nodeId === nodeId && !copy.unclaimed) ?? []
    if (claimed.length > 0) return claimed.map(({ owner }) => ownerInCopy(owner, target))
    return perNode.includes(nodeId) ? [] : ['']
  }
  const labels = { ...spec.annotations?.labels, [STACK_LABEL]: target.name }
  return [...new Set([...(stored ? homeNodeIds(stored) : []), ...perNode])].map(nodeId => ({
    ...make(v1.CloneData, { volume: specName(spec), labels, owners: ownersOn(nodeId) }),
    origin: make(v1.CheckpointData, { name, volume, nodeId }),
  }))
}

/** Only the tasks show the nodes of a global service's volume, or of one named after its node. */
function nodesWithOwnCopy(tx: ReadTx, source: Stack, volume: string): readonly string[] {
  return servicesOf(tx, nameOf(source))
    .flatMap(({ id }) => tx.tasksOfService(id))
    .flatMap(task => {
      const node = tx.get('node', task.nodeId)
      const claim = node && claimsOf(task, node).find(({ name }) => name === volume)
      return claim && (isPerNode(task) || variesWith(claim, '.Node')) ? task.nodeId : []
    })
}

/** Each replica of the copy gets the data of the source's replica in the same slot. */
function ownerInCopy(owner: string, { mapping }: CloneTarget): string {
  const service = owner.replace(/\.\d+$/, '')
  const pair = mapping.find(each => each.kind === 'anonymous' && each.service === service)
  return pair?.kind === 'anonymous' ? pair.copyService + owner.slice(service.length) : owner
}

function anonymousData(
  tx: ReadTx,
  { service: name, copyService }: ClonedAnonymousVolumes,
  { id, backedUp }: CloneTarget,
): readonly LocatedData[] {
  const [service] = tx.byName('service', name)
  const kept = (service?.keptVolumes?.slots ?? [])
    .filter(({ nodeId, areEmpty }) => !areEmpty || !isLostNode(tx.get('node', nodeId)))
    .flatMap(({ slot, nodeId }) =>
      Object.entries(keptVolumesOf(service, { slot, nodeId })?.volumes ?? {}).map(
        ([target, volume]) => {
          const origin = { name: `${name}:${target}`, volume, nodeId, service: name, slot, target }
          return make(v1.CheckpointData, origin)
        },
      ),
    )
  const others = backedUp
    .filter(each => each.service === name)
    .filter(each => !kept.some(it => isSameSlot(it, each) && it.target === each.target))
    // All volumes of a slot have to be on one node.
    .map((each, _, all) => {
      const { nodeId } = [...kept, ...all].find(it => isSameSlot(it, each)) ?? each
      return { ...each, nodeId }
    })
  return [...kept, ...others].map(origin => {
    const own = hash('sha256', `${id} ${origin.volume} ${origin.nodeId}`)
    return { ...make(v1.CloneData, { volume: own, service: copyService }), origin }
  })
}
