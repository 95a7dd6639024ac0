// The cluster state as signals for the UI to read.
import { batch, computed, type ReadonlySignal, type Signal, signal } from '@preact/signals'
import type {
  RowKind,
  ConsoleRows,
  ConsoleServiceRow,
  ConsoleTaskRow,
  ConsoleUpdate,
} from '../../proto/console.ts'
import type { Problem } from '../../proto/index.ts'
import { Cadence } from '../../runtime/cadence.ts'
import { naturalCompare } from '../../services/format/natural.ts'
import { nameOf, nodeName } from '../../services/kinds/object-names.ts'
import { type ServiceView, serviceView } from '../model/service.ts'
import { follow, reloadFeed, type ConnectionState } from './feed.ts'
import { ManagerFailover } from './failover.ts'
import { KINDS, ClusterMirror } from './replica.ts'
import { currentUser } from './session.ts'
import { sessionToken } from './session-token.ts'
import type { FromWorker, ToWorker } from './worker.ts'
import { problemLines } from '../../services/status/lines.ts'

const replica = new ClusterMirror()

type Signals = { readonly [K in RowKind]: Signal<ReadonlyMap<string, ConsoleRows[K]>> }
export const tables = Object.fromEntries(
  KINDS.map(kind => [kind, signal(new Map())]),
) as unknown as Signals
export const connection = signal<ConnectionState>({ state: 'opening' })
export const version = signal(0)
/** Whether the initial state has been loaded. */
export const isLoaded = computed(() => version.value > 0)
/** Object kinds that the user is not allowed to view, each with the reason. */
export const deniedKinds = signal<NonNullable<ConsoleUpdate['refused']>>({})

/** The current time, updated every five seconds, for displaying relative times. */
export const now = signal(Date.now())

export const nodes = computed(() =>
  [...tables.node.value.values()].toSorted((a, b) => naturalCompare(nodeName(a), nodeName(b))),
)
export const tasksByService = grouped(task => task.serviceId)
export const tasksByNode = grouped(task => task.nodeId)
const views = new WeakMap<ConsoleServiceRow, readonly [of: readonly unknown[], view: ServiceView]>()
export const services = computed(() =>
  [...tables.service.value.values()].map(viewOf).toSorted((a, b) => naturalCompare(a.name, b.name)),
)
export const cluster = computed(() => [...tables.cluster.value.values()][0])
/** Set by loadProblems(). */
export const problems = signal<readonly Problem[]>([])
/** Why the problems may be outdated. Undefined until their first request has ended. */
export const problemsError = signal<string | undefined>(undefined)
export const problemCount = computed(() => problemLines(problems.value).length)
/** Without a leader, the change stream stays open, but may miss what the other managers store. */
export const isLeaderless = computed(() => problems.value.some(({ code }) => code === 'no-leader'))
/** The problems of sealed copies appear only with their own objects. */
export const copyProblems = signal<readonly Problem[]>([])
export const allProblems = computed(() => [...problems.value, ...copyProblems.value])
const problemsById = computed(() => Map.groupBy(allProblems.value, ({ id }) => id))

/** Returns the objects of one kind, sorted by name. */
export function named<K extends 'network' | 'secret' | 'config' | 'volume'>(
  kind: K,
): readonly ConsoleRows[K][] {
  const list = (tables[kind] as ReadonlySignal<ReadonlyMap<string, ConsoleRows[K]>>).value
  return [...list.values()].toSorted((a, b) => naturalCompare(nameOf(a), nameOf(b)))
}

/** Returns a node's name, or an empty string if the node was removed or the ID is empty. */
export function nodeNameOf(nodeId: string): string {
  const node = tables.node.value.get(nodeId)
  return node ? nodeName(node) : ''
}

/**
 * Returns a task's display name. For a global service, the node ID is replaced by the node name.
 */
export function taskTitle({ name, nodeId }: Pick<ConsoleTaskRow, 'name' | 'nodeId'>): string {
  return nodeId === '' ? name : name.replace(nodeId, nodeNameOf(nodeId))
}

/**
 * Groups tasks by key. An unchanged group keeps the same array, so components can skip rendering.
 */
function grouped(
  key: (task: ConsoleTaskRow) => string,
): ReadonlySignal<ReadonlyMap<string, readonly ConsoleTaskRow[]>> {
  let before: ReadonlyMap<string, readonly ConsoleTaskRow[]> = new Map()
  return computed(() => {
    const groups = Map.groupBy(tables.task.value.values(), key)
    before = new Map([...groups].map(([id, group]) => [id, unlessSame(group, before.get(id))]))
    return before
  })
}

function unlessSame<T>(list: readonly T[], before: readonly T[] = []): readonly T[] {
  const isSame = list.length === before.length && list.every((each, at) => each === before[at])
  return isSame ? before : list
}

const NONE: readonly ConsoleTaskRow[] = []

function viewOf(service: ConsoleServiceRow): ServiceView {
  const tasks = tasksByService.value.get(service.id) ?? NONE
  const of = [tasks, tables.node.value, problemsById.value.get(service.id)] as const
  const [known, view] = views.get(service) ?? []
  if (known && view && unlessSame(of, known) === known) return view
  const made = serviceView(service, ...of)
  views.set(service, [of, made])
  return made
}

/** Limits rendering to 25% of wall-clock time, regardless of how fast the cluster changes. */
const cadence = new Cadence({ share: 3 })
const changed = new Set<RowKind>()
let drawing: ReturnType<typeof setTimeout> | undefined

function apply(update: ConsoleUpdate): void {
  for (const kind of replica.apply(update)) changed.add(kind)
  if (update.version !== undefined) drawWhenDue()
}

function drawWhenDue(): void {
  drawing ??= setTimeout(draw, Math.max(0, cadence.dueMs - performance.now()))
}

function draw(): void {
  const begunMs = performance.now()
  batch(() => {
    for (const kind of changed) tables[kind].value = replica.tables[kind] as never
    version.value = replica.version
    deniedKinds.value = replica.refused
  })
  changed.clear()
  // This callback runs after the components have rendered.
  setTimeout(() => {
    cadence.passed(begunMs, performance.now())
    drawing = undefined
    if (version.peek() !== replica.version) drawWhenDue()
  })
}

/** The grants determine which objects the stream contains. */
const grants = computed(() => JSON.stringify(currentUser.value?.grants))

let subscribe: (() => void) | undefined

/** Reopens the stream that was closed when the session expired. */
export function resumeFeed(): void {
  connection.value = { state: 'opening' }
  subscribe?.()
}

/**
 * Subscribes to cluster changes. If the browser supports shared workers, all of a user's tabs share
 * one stream.
 */
export function openFeed(identity: string): void {
  setInterval(() => (now.value = Date.now()), 5_000)
  const failover = new ManagerFailover(() => tables.node.peek().values())
  const setConnection = (next: ConnectionState): void => {
    connection.value = next
    failover.line(next)
  }
  if (!('SharedWorker' in globalThis)) {
    subscribe = () =>
      void follow({
        update: apply,
        line: setConnection,
        version: () => replica.version,
        sessionToken,
      })
    grants.subscribe(reloadFeed)
    return subscribe()
  }
  const worker = new SharedWorker(new URL('./worker.ts', import.meta.url), {
    type: 'module',
    name: `skein ${identity}`,
  })
  const post = (message: ToWorker): void => worker.port.postMessage(message)
  worker.port.onmessage = ({ data }: MessageEvent<FromWorker>) => {
    if ('update' in data) apply(data.update)
    else setConnection(data.line)
  }
  const postToken = (): void => post({ token: sessionToken() })
  addEventListener('storage', postToken)
  grants.subscribe(value => post({ grants: value }))
  subscribe = () => {
    postToken()
    post('open')
  }
  subscribe()
  addEventListener('pagehide', () => post('bye'))
  // Reload a page that is restored from the back/forward cache.
  addEventListener('pageshow', event => {
    if (event.persisted) location.reload()
  })
}
