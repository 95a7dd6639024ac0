// The same file must give the same result, apart from where existing data is. This module decides
// whether existing data explains a difference. It uses what the simulated nodes have seen, and
// never the managers' own records.
import { join } from 'node:path'
import { findPath } from '../../cli/find-path.ts'
import { type Mount, MountType, type Task } from '../../proto/index.ts'
import { isPlaceholder } from '../../runtime/placeholder.ts'
import { isSystemPath, isWithin, pathsOverlap } from '../../services/data/host-path.ts'
import { PATH_LABEL } from '../../services/data/bound-volume.ts'
import { isDesired } from '../../services/task/task.ts'
import type { SimulatedCluster } from './cluster.ts'
import { isOnNode } from './disk.ts'
import { mountsOf } from './node.ts'
import type { Difference, Snapshot } from './snapshot.ts'

/** Create it before a deploy, because it remembers where containers could write until then. */
export class ExistingData {
  readonly #cluster: SimulatedCluster
  readonly #writable: ReadonlyMap<string, readonly string[]>
  readonly #mounted: readonly Mount[]

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
    this.#writable = new Map(cluster.nodes.map(({ id, disk }) => [id, [...disk.writable]]))
    this.#mounted = this.#tasks().flatMap(mountsOf).filter(isData)
  }

  /** Returns how existing data explains the difference, or undefined if it does not. */
  explain({ object, field }: Difference, fresh: Snapshot): string | undefined {
    const [kind, name = ''] = object.split(/ (.*)/)
    if (kind === 'data') return this.#explainCopies(name.replace(/^\/srv(?=\/app)/, this.#root))
    const [, path] = /^\.task\.container\.(?:mounts|configs)\[(.*)\]/.exec(field) ?? []
    const task = this.#tasks().find(({ serviceName }) => serviceName === name)
    if (!task || path === undefined) return undefined
    const mount = mountsOf(task)
      .filter(({ target }) => isWithin(path, target))
      .toSorted((a, b) => b.target.length - a.target.length)[0]
    const freshField = (key: string): string | undefined =>
      fresh.get(object)?.get(`.task.container.mounts[${mount?.target ?? path}].${key}`)
    const freshSource = freshField('source')?.replace(/^\/srv(?=\/app)/, this.#root)
    const label = freshField(`volumeLabels.${PATH_LABEL}`)
    const source = label ? join(this.#cluster.project, label) : freshSource
    const isAbsentOnClient = source?.startsWith(this.#root) && isEmpty(source)
    if (mount && isOnNode(mount)) {
      // Data explains where a mount's files come from, but no other setting of the mount.
      const isSameStorage =
        mount.source === freshSource && mount.volumeSubpath === (freshField('volumeSubpath') ?? '')
      if (isSameStorage && mount.target === path) return undefined
      const isNeeded = isAbsentOnClient || this.#isInUse(task.nodeId, mount)
      if (isNeeded && this.#hasData(task.nodeId, mount.source))
        return 'a container could write there'
      if (PATH_LABEL in mount.volumeLabels && freshSource?.startsWith(this.#root))
        return this.#explainNode(task)
    }
    const isOnlyCopy = hasFilesAt(task, path) && isAbsentOnClient
    return isOnlyCopy ? 'the cluster has the only copy of the files' : undefined
  }

  get #root(): string {
    return this.#cluster.root
  }

  #tasks(): readonly Task[] {
    return this.#cluster.store.view(tx => tx.list('task').filter(isDesired))
  }

  #hasData(nodeId: string, source: string): boolean {
    const writable = this.#writable.get(nodeId) ?? []
    return writable.some(other => !isSystemPath(other) && isSameData(other, source))
  }

  /** The client's files take the place of a read-only part of data that nothing mounts any more. */
  #isInUse(nodeId: string, mount: Mount): boolean {
    const isWhole = this.#writable.get(nodeId)?.includes(mount.source) && !mount.volumeSubpath
    if (!mount.readOnly || isWhole) return true
    return this.#mounted.some(
      ({ source, volumeSubpath }) =>
        isSameData(source, mount.source) &&
        pathsOverlap(`/${volumeSubpath}`, `/${mount.volumeSubpath}`),
    )
  }

  #explainCopies(source: string): string | undefined {
    const users = this.#tasks().filter(task => mountsOf(task).some(each => each.source === source))
    const isExisting = users.every(({ nodeId }) => this.#hasData(nodeId, source))
    return isExisting ? 'the tasks use the copies that existed' : undefined
  }

  /** A new path cannot be in the client's directory if its services have data on another node. */
  #explainNode(task: Task): string | undefined {
    const neighbours = this.#tasks().filter(({ nodeId }) => nodeId === task.nodeId)
    const sources = new Set(dataOf(task))
    // The iteration includes the sources that it adds.
    for (const source of sources)
      for (const other of neighbours.map(dataOf))
        if (other.some(each => isSameData(each, source))) other.forEach(each => sources.add(each))
    const isHeld = task.nodeId !== 'n1' && [...sources].some(s => this.#hasData(task.nodeId, s))
    return isHeld ? 'the service has data on another node than the client' : undefined
  }
}

function isData(mount: Mount): boolean {
  return isOnNode(mount) && !(mount.type === MountType.BIND && isSystemPath(mount.source))
}

function dataOf(task: Task): readonly string[] {
  return mountsOf(task).flatMap(mount => (isData(mount) ? mount.source : []))
}

/** The arguments are volume names or paths. */
function isSameData(a: string, b: string): boolean {
  return a.startsWith('/') && b.startsWith('/') ? pathsOverlap(a, b) : a === b
}

function hasFilesAt({ spec }: Task, path: string): boolean {
  return spec?.container?.configs.some(({ file }) => isWithin(file?.name ?? '', path)) ?? false
}

function isEmpty(path: string): boolean {
  const found = findPath(path)
  return !found || (found.kind === 'folder' && found.names.every(isPlaceholder))
}
