// The paths and volumes of a simulated machine, and what containers do to them.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { findPath } from '../../cli/find-path.ts'
import { type Mount, MountType, type SeedEntry } from '../../proto/index.ts'
import { isWithin } from '../../services/data/host-path.ts'
import { FILE_LABEL } from '../../services/project/project-path.ts'

export const SYSTEM_FILES =
  /^\/etc\/(localtime|timezone|hostname|hosts|machine-id|passwd|group|resolv\.conf)$/
const SYSTEM_DIRECTORIES =
  /^\/($|(proc|sys|dev|cgroup|usr|lib)(\/|$)|(etc|etc\/ssl|etc\/ssl\/certs|run|tmp|var|var\/run|var\/log|var\/lib\/docker(\/.*)?)$)/

export type PathState = 'file' | 'directory' | 'empty' | 'other'

export interface SimulatedVolume {
  readonly labels: Readonly<Record<string, string>>
  /** The files that deploys have copied, by path. */
  readonly seeded: Map<string, SeedEntry>
  isWritten: boolean
}

/** Containers write to every directory that they can, but change no file that is mounted alone. */
export class Disk {
  readonly volumes = new Map<string, SimulatedVolume>()
  /** The volumes and paths that any container has mounted for writing. */
  readonly writable = new Set<string>()
  /** What tests have stored, by volume name or host path. Checkpoints copy and exchange it. */
  readonly contents = new Map<string, string>()
  readonly #paths = new Map<string, PathState>()
  readonly #realRoot: string | undefined

  /** @param realRoot a directory of the real file system that this machine has */
  constructor(realRoot?: string) {
    this.#realRoot = realRoot
  }

  /** Returns undefined if the path does not exist. */
  state(path: string): PathState | undefined {
    if (path.endsWith('docker.sock')) return 'other'
    if (SYSTEM_FILES.test(path)) return 'file'
    const [, volume] = /^\/var\/lib\/docker\/volumes\/(.+)\/_data$/.exec(path) ?? []
    if (volume) return this.hasData(volume) ? 'directory' : 'empty'
    if (!this.isReal(path))
      return SYSTEM_DIRECTORIES.test(path) ? 'directory' : this.#paths.get(path)
    const found = findPath(path)
    if (found?.kind !== 'folder') return found?.kind
    return found.names.length > 0 ? 'directory' : 'empty'
  }

  isReal(path: string): boolean {
    return this.#realRoot !== undefined && isWithin(path, this.#realRoot)
  }

  hasData(name: string): boolean {
    const volume = this.volumes.get(name)
    return volume !== undefined && (volume.isWritten || volume.seeded.size > 1)
  }

  /** Returns a volume, which is created if necessary. */
  volume(name: string, labels: SimulatedVolume['labels'] = {}): SimulatedVolume {
    const volume = this.volumes.get(name) ?? { labels, seeded: new Map(), isWritten: false }
    this.volumes.set(name, volume)
    return volume
  }

  /** Creates the source of a starting container's mount, and writes to it if that is allowed. */
  mount(mount: Mount): void {
    if (!isOnNode(mount)) return
    const { type, source, readOnly, volumeLabels } = mount
    if (!readOnly) this.writable.add(source)
    if (type === MountType.BIND) return this.#bind(source, readOnly)
    const volume = this.volume(source, volumeLabels)
    if (!readOnly && !(FILE_LABEL in volumeLabels)) volume.isWritten = true
  }

  #bind(source: string, readOnly: boolean): void {
    const state = this.state(source)
    if (state === 'file' || state === 'other') return
    if (this.isReal(source)) {
      mkdirSync(source, { recursive: true })
      if (!readOnly) writeFileSync(join(source, 'written'), 'data')
      return
    }
    this.#paths.set(source, readOnly && state !== 'directory' ? 'empty' : 'directory')
    for (let path = dirname(source); path !== '/'; path = dirname(path))
      this.#paths.set(path, 'directory')
  }
}

/** Whether a mount is of a path or a named volume on one node. Every node can reach the others. */
export function isOnNode({ type, source, volumeDriver, volumeOptions }: Mount): boolean {
  if (type === MountType.BIND) return true
  if (volumeOptions['type'] === 'nfs') return false
  return type === MountType.VOLUME && source !== '' && ['', 'local'].includes(volumeDriver)
}
