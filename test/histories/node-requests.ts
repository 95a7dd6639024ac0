// Answers the leader's requests to a simulated node's engine and volumes. Every image exists.
import { createHash } from 'node:crypto'
import type { InitOf } from '../../proto/codec.ts'
import { type SeedEntry, type StreamRequest, v1, type VolumeOrder } from '../../proto/index.ts'
import { grpcCode } from '../../runtime/errors.ts'
import { SET_ASIDE_LABEL, setAsideName } from '../../services/data/set-aside.ts'
import type { Disk } from './disk.ts'

type Frame = InitOf<typeof v1.StreamFrame>
type SeedOrder = NonNullable<VolumeOrder['seed']>

const { FIRST_COPY, UNWRITTEN, WRITTEN } = v1.SeedReport.State
const { SEED_NONE, SEED_COPY, SEED_REMOVE, SEED_KEEP } = v1.SeedAction

export const sha256 = (data: string | Uint8Array): string =>
  createHash('sha256').update(data).digest('hex')

export interface AskedNode {
  readonly id: string
  readonly disk: Disk
  /** Collects the requests that are not simulated, because they may distort a result. */
  readonly unanswered: string[]
  readonly registryVersion: string
  readonly imageVolumes: ReadonlyMap<string, readonly string[]>
  readonly builtImages: ReadonlySet<string>
  /** If set, responds to all queries for images and the registry. See builder.ts. */
  readonly images: ((path: string) => object | undefined) | undefined
  /** Entries of the engine's list of containers, for those that have been set aside. */
  readonly setAsideContainers: readonly { readonly Id: string }[]
  /** The containers that are not tasks. If undefined, the engine fails to list them. */
  readonly outsideContainers: readonly { readonly State: string }[] | undefined
}

export function answer(node: AskedNode, request: StreamRequest): Frame {
  if (request.kind === 'engine') {
    const json = engineResponse(node, new URL(request.engine.path, 'http://engine'))
    const data = Buffer.from(JSON.stringify(json ?? {}))
    return { httpStatus: json ? 200 : 404, data, end: true }
  }
  if (request.kind === 'usage') return { usage: {}, end: true }
  if (request.kind === 'proxy') return { proxy: {}, end: true }
  const volume = request.kind === 'volume' && volumeReport(node, request.volume)
  if (volume) return { volume, end: request.volume?.kind !== 'offer' }
  node.unanswered.push(`${request.kind} ${request.volume?.kind ?? ''}`)
  return { end: true, error: 'not simulated', errorCode: grpcCode('Unimplemented') }
}

function engineResponse(node: AskedNode, { pathname, searchParams }: URL): object | undefined {
  const inspect = (Name: string): object | undefined => {
    const Labels = node.disk.volumes.get(Name)?.labels
    const Mountpoint = `/var/lib/docker/volumes/${Name}/_data`
    return Labels && { Name, Driver: 'local', Mountpoint, Labels }
  }
  if (pathname === '/volumes') return { Volumes: [...node.disk.volumes.keys()].map(inspect) }
  if (pathname.startsWith('/volumes/')) return inspect(pathname.slice('/volumes/'.length))
  if (pathname === '/containers/json') {
    const { outsideContainers: all } = node
    if (searchParams.get('filters')?.includes('set-aside')) return node.setAsideContainers
    if (searchParams.has('filters')) return []
    return searchParams.has('all') ? all : all?.filter(({ State }) => State === 'running')
  }
  if (node.setAsideContainers.some(({ Id }) => pathname === `/containers/${Id}/json`))
    return searchParams.has('size') ? { SizeRw: 2e6 } : {}
  if (node.images && /^\/(images|distribution)\//.test(pathname)) return node.images(pathname)
  if (pathname.startsWith('/distribution/')) {
    const digest =
      /sha256:\w{64}/.exec(pathname)?.[0] ?? `sha256:${sha256(pathname + node.registryVersion)}`
    return { Descriptor: { digest } }
  }
  const image = decodeURIComponent(/^\/images\/(.+)\/json$/.exec(pathname)?.[1] ?? '')
  if (node.builtImages.has(image)) {
    const Volumes = Object.fromEntries((node.imageVolumes.get(image) ?? []).map(at => [at, {}]))
    const Id = `sha256:${sha256(image)}`
    return { Id, RepoTags: [image], RepoDigests: [], RootFS: { Layers: [Id] }, Config: { Volumes } }
  }
  if (pathname === '/_skein/paths') {
    const facts = searchParams.getAll('path').flatMap(path => {
      const state = node.disk.state(path)
      return state ? [[path, { state, identity: `${node.id} ${path}` }]] : []
    })
    return Object.fromEntries(facts)
  }
  if (!/^\/(images|containers)\//.test(pathname)) node.unanswered.push(`engine ${pathname}`)
  return undefined
}

function volumeReport({ id, disk }: AskedNode, order: VolumeOrder): object | undefined {
  if (order.kind === 'check') {
    const { source, mark } = order.check
    const isPath = source.startsWith('/')
    const exists = isPath ? disk.state(source) !== undefined : disk.volumes.has(source)
    if (!exists) return { checked: { mark, missing: mark && 'it does not exist' } }
    return { checked: { mark: mark || (isPath ? '1:1:/' : 'mark') } }
  }
  if (order.kind === 'sizeOf') return { sizeBytes: 1e6 }
  if (order.kind === 'measure') return { space: { freeBytes: 100e9, reserveBytes: 5e9 } }
  if (order.kind === 'probe') return { empty: !disk.hasData(order.probe.volume) }
  if (order.kind === 'offer') {
    // The token carries the data to the node that fetches it.
    const token = JSON.stringify(disk.contents.get(order.offer.directory || order.volume) ?? null)
    return { offer: { address: `${id}:1`, token } }
  }
  if (order.kind === 'fetch') {
    const content = JSON.parse(order.fetch.offer?.token ?? 'null') as string | null
    if (order.fetch.last) disk.volume(order.volume).isWritten = true
    if (order.fetch.last && content !== null) disk.contents.set(order.volume, content)
    return { reserved: !order.fetch.last }
  }
  if (order.kind === 'remove') return { setAside: cleanUp(disk, order, order.remove.kind) }
  return order.kind === 'seed' ? { seed: seedReport(disk, order.volume, order.seed) } : undefined
}

/** @returns whether the node has set data aside */
function cleanUp(disk: Disk, { volume, moveId }: VolumeOrder, kind: number): boolean {
  const { SOURCE, KEPT_SOURCE, SUPERSEDED, REPLACED } = v1.VolumeLeftover.Kind
  const isKept = kind === KEPT_SOURCE || kind === SUPERSEDED
  const [aside, content] = [setAsideName(volume, moveId), disk.contents.get(volume)]
  if (isKept && disk.hasData(volume)) {
    disk.volume(aside, { [SET_ASIDE_LABEL]: volume }).isWritten = true
    if (content !== undefined) disk.contents.set(aside, content)
  }
  if (kind === SOURCE || isKept || kind === REPLACED) {
    disk.volumes.delete(kind === REPLACED ? aside : volume)
    disk.contents.delete(kind === REPLACED ? aside : volume)
  }
  return isKept && disk.volumes.has(aside)
}

function seedReport(disk: Disk, name: string, order: SeedOrder): InitOf<typeof v1.SeedReport> {
  const { seeded = new Map<string, SeedEntry>(), isWritten } = disk.volumes.get(name) ?? {}
  const state = isWritten ? WRITTEN : seeded.size > 0 ? UNWRITTEN : FIRST_COPY
  if (order.kind === 'list') return { state, entries: [...seeded.values()] }
  const { entries = [], mode } = order.plan ?? order.apply ?? {}
  const isFrozen = isWritten && (mode ?? 0) === v1.SeedMode.SEED_UNTIL_WRITTEN
  const actions = entries.map(entry => {
    const path = Buffer.from(entry.path).toString()
    const isRemoved = entry.kind === v1.SeedEntry.Kind.REMOVED
    if (!isRemoved && seeded.get(path)?.hash === entry.hash) return SEED_NONE
    if (isFrozen) return SEED_KEEP
    if (order.kind === 'apply') {
      const files = disk.volume(name, order.labels).seeded
      if (isRemoved) files.delete(path)
      else files.set(path, { ...entry, data: new Uint8Array() })
    }
    return isRemoved ? SEED_REMOVE : SEED_COPY
  })
  if (order.kind === 'apply') disk.volume(name, order.labels)
  return { state, actions: Uint8Array.from(actions) }
}
