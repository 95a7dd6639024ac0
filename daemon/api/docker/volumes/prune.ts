// Implements `docker volume prune`. From API 1.42 on, it removes only anonymous volumes unless the
// `all` filter is set. Older engines do not support that filter and also remove named volumes.
import type { Node } from '../../../../proto/index.ts'
import { sleep } from '../../../../runtime/clock.ts'
import { atLeast } from '../../../../services/docker/api-compat.ts'
import type { DockerFilters } from '../../../../services/docker/filters.ts'
import {
  ANONYMOUS_LABEL,
  type VolumeListEntry,
} from '../../../../services/docker/swarm/write-volume.ts'
import { SET_ASIDE_LABEL, setAsideFrom } from '../../../../services/data/set-aside.ts'
import { isWorkspace } from '../../../../services/data/workspace-volume.ts'
import type { HttpResponse } from '../../http/response.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { pruneEach } from '../engines/prune.ts'
import { type NodeResponse, requestNode } from '../engines/request.ts'
import { withKeptFilesPruned } from './kept-files.ts'
import { knownVolumes } from './known.ts'

const KEEPS_NAMED_API = '1.42'
/** How long to wait for a node to report that it has removed a container. */
const REPORT_MS = 2_000
const POLL_MS = 100
const FILTERS = ['all', 'label', 'label!']
/**
 * Pattern of the names that engines give to anonymous volumes. Before API 1.42, the name is the
 * only way to identify them.
 */
const ANONYMOUS = /^[0-9a-f]{64}$/

/** A volume entry in the response to GET /system/df. */
interface Measured {
  readonly Name: string
  readonly Labels?: Readonly<Record<string, string>> | null
  readonly UsageData?: { readonly Size: number; readonly RefCount: number } | null
}

/**
 * Removes the volumes that no container or service mounts. Volumes labeled with SET_ASIDE_LABEL are
 * never removed.
 */
export async function pruneVolumes(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const filters = call.filters(FILTERS)
  const isNamedToo = filters.booleanValue('all') === true || !atLeast(call.version, KEEPS_NAMED_API)
  const all = await knownVolumes(backend)
  const known = all.filter(({ name }) => mayPrune(call, name))
  // Protect volumes that a service mounts. The engine considers them unused while the service's
  // tasks are stopped or pending.
  const kept = new Set(known.filter(each => each.services.length > 0).map(({ name }) => name))
  const ofContainers = new Set(known.filter(isUsed).map(({ name }) => name))
  const { services } = await backend.control.listServices({})
  const slots = services.flatMap(({ keptVolumes }) => keptVolumes?.slots ?? [])
  for (const { volumes } of slots) for (const name of Object.values(volumes)) kept.add(name)
  // An anonymous volume that was set aside has the label only in the store.
  const aside = all.filter(each => setAsideFrom(each) !== undefined)
  for (const { name } of aside) kept.add(name)
  const anonymous = known.filter(isAnonymous)
  const isEverything =
    filters.booleanValue('all') === true &&
    !filters.has('label') &&
    !filters.has('label!') &&
    !call.scope.hidesForeign &&
    !call.scope.prunableVolumes
  const onNode = async (node: Node, limitMs: number): Promise<NodeResponse> => {
    const hasKeptVolumes =
      slots.some(({ nodeId }) => nodeId === node.id) ||
      aside.some(({ name, nodes }) => ANONYMOUS.test(name) && nodes.some(at => at.id === node.id))
    const prune = { node, limitMs, isNamedToo, kept, ofContainers, anonymous, hasKeptVolumes }
    const response = await pruneNode(backend, call, prune)
    await removeCopyRecords(backend, node, response, known)
    return isEverything ? withKeptFilesPruned(backend, call, response, services) : response
  }
  return pruneEach(backend, 'VolumesDeleted', onNode, async () => {
    const withoutData = known.filter(each => each.nodes.length === 0 && !isUsed(each))
    const selected = withoutData.filter(
      each =>
        (isNamedToo || isAnonymous(each)) &&
        matchesFilters(filters, each.spec?.annotations?.labels ?? {}),
    )
    for (const { name } of selected) await backend.control.removeVolume({ id: name })
    return selected.map(({ name }) => name)
  })
}

const mayPrune = ({ scope }: DockerApiCall, name: string): boolean =>
  scope.prunableVolumes?.has(name) ?? true

const isUsed = ({ services, containers }: VolumeListEntry): boolean =>
  services.length + containers.length > 0

const isAnonymous = ({ spec }: VolumeListEntry): boolean =>
  spec?.annotations?.labels[ANONYMOUS_LABEL] !== undefined

/** Whether the client's filters match a volume with these labels. */
function matchesFilters(filters: DockerFilters, labels: Readonly<Record<string, string>>): boolean {
  return (
    filters.labels('label', labels) && !(filters.has('label!') && filters.labels('label!', labels))
  )
}

interface NodePrune {
  readonly node: Node
  readonly limitMs: number
  readonly isNamedToo: boolean
  readonly kept: ReadonlySet<string>
  /** The volumes that the managers list as used. Unless they are `kept`, only by containers. */
  readonly ofContainers: ReadonlySet<string>
  /** Whether the node has anonymous volumes that a service keeps, or that are set aside. */
  readonly hasKeptVolumes: boolean
  /** The cluster's anonymous volumes (those created without a name). */
  readonly anonymous: readonly VolumeListEntry[]
}

/**
 * Prunes one node with the semantics of the client's API version, regardless of the engine's
 * version.
 */
async function pruneNode(
  backend: Backend,
  call: DockerApiCall,
  { node, limitMs, isNamedToo, kept, ofContainers, anonymous, hasKeptVolumes }: NodePrune,
): Promise<NodeResponse> {
  const request = (method: string, path: string): Promise<NodeResponse> =>
    requestNode(backend, call, node, path, { method, limitMs })
  const engine = node.description?.engine?.apiVersion ?? ''
  const isOldEngine = engine !== '' && !atLeast(engine, KEEPS_NAMED_API)
  const here = anonymous.filter(({ nodes }) => nodes.some(({ id }) => id === node.id))
  // The engine's own prune would also remove an anonymous volume that a service mounts.
  if (
    !isNamedToo &&
    !isOldEngine &&
    here.length === 0 &&
    !hasKeptVolumes &&
    !call.scope.prunableVolumes
  )
    return request('POST', `/volumes/prune?${call.query.toString()}`)
  const filters = call.filters(FILTERS)
  const measured = await request('GET', '/system/df')
  if (measured.status !== 200) return measured
  const { Volumes: volumes } = measured.json as { readonly Volumes?: readonly Measured[] | null }
  const deadlineMs = backend.clock.monotonic() + REPORT_MS
  const removed: Measured[] = []
  for (const volume of volumes ?? []) {
    const isMarked = isOldEngine
      ? ANONYMOUS.test(volume.Name)
      : volume.Labels?.[ANONYMOUS_LABEL] !== undefined ||
        here.some(({ name }) => name === volume.Name)
    const isSelected =
      (isNamedToo || isMarked) && !kept.has(volume.Name) && mayPrune(call, volume.Name)
    const isUnused = volume.UsageData?.RefCount === 0 && !isWorkspace(volume.Name)
    if (volume.Labels?.[SET_ASIDE_LABEL] !== undefined) continue
    if (!isSelected || !isUnused || !matchesFilters(filters, volume.Labels ?? {})) continue
    if (ofContainers.has(volume.Name) && !(await isReleased(backend, volume.Name, deadlineMs)))
      continue
    // If a new container has started using the volume, the engine rejects the removal and the
    // volume is retained.
    const { status } = await request('DELETE', `/volumes/${volume.Name}`)
    if (status === 204) removed.push(volume)
  }
  const json = {
    VolumesDeleted: removed.map(({ Name: name }) => name),
    SpaceReclaimed: removed.reduce((sum, { UsageData: use }) => sum + (use?.Size ?? 0), 0),
  }
  return { node, status: 200, json, headers: {} }
}

/**
 * The managers can list a container that the engine does not have. Either it has yet to be created,
 * or `--rm` has just removed it, in which case the node reports that in a moment.
 */
async function isReleased(backend: Backend, name: string, deadlineMs: number): Promise<boolean> {
  while (backend.clock.monotonic() < deadlineMs) {
    const volume = (await knownVolumes(backend)).find(each => each.name === name)
    if (!volume || !isUsed(volume)) return true
    await sleep(backend.clock, POLL_MS)
  }
  return false
}

/** Removes the managers' records of this node's copies of the pruned volumes. */
async function removeCopyRecords(
  { control }: Backend,
  node: Node,
  { json }: NodeResponse,
  known: readonly VolumeListEntry[],
): Promise<void> {
  const { VolumesDeleted: names } = (json ?? {}) as { readonly VolumesDeleted?: readonly string[] }
  const removed = new Set(names ?? [])
  for (const { name, nodes } of known)
    if (removed.has(name) && nodes.some(({ id }) => id === node.id))
      await control.removeVolume({ id: name, nodeId: node.id, force: true })
}
