// The services under test. Each states what the checks may expect of it, so that no check has to
// ask the product.
import { MountType, VolumeLocality } from '../../proto/index.ts'
import type { ServiceSketch } from './sketch.ts'

export interface ServiceShape extends ServiceSketch {
  /** Two tasks of a slot must never run at the same time. */
  readonly isExclusive?: boolean
  /** Two versions may use the data at once, so only an update overlaps, and it falls back. */
  readonly sharesData?: boolean
  /** A task on a lost node can still write to the data, and nothing stops it. */
  readonly isUnfenced?: boolean
  /** A slot's data is on its node. */
  readonly hasLocalData?: boolean
  /** The data follows its slot, and is given up if its node is lost. */
  readonly movesData?: boolean
  /** The slots of the service and of its peers hold copies of the same data. */
  readonly isGroup?: boolean
  /** Services of the same stack, which get every change that "app" gets. */
  readonly peers?: readonly `app${number}`[]
  /** Limits a shape whose cases take long. */
  readonly onlyCause?: string
  /** The size of the cluster. Defaults to 3. */
  readonly nodes?: number
  /** No node has room for another task. */
  readonly isTight?: boolean
  /** Other services, which are deployed first. */
  readonly neighbours?: Readonly<Record<string, ServiceSketch>>
}

const VOLUME = { type: MountType.VOLUME, source: 'data', target: '/data' }
const NFS = { ...VOLUME, volumeOptions: { type: 'nfs', device: ':/data' } }
const LOCAL = { mounts: [VOLUME], isExclusive: true, hasLocalData: true }
const ANONYMOUS = { mounts: [{ ...VOLUME, source: '' }], keepsVolumes: true, movesData: true }
const PREFERRED = { ...VOLUME, volumeLocality: VolumeLocality.PREFERRED }
const GROUP = { ...LOCAL, isGroup: true }
const TIGHT = { replicas: 3, startsFirst: true, isTight: true }
const MONITOR = { mode: 'global', cpus: 1 } as const

export const SHAPES: Readonly<Record<string, ServiceShape>> = {
  one: {},
  'one-start-first': { startsFirst: true },
  'one-stop-first': { setsOrder: true, onlyCause: 'drain' },
  three: { replicas: 3 },
  'three-start-first': { replicas: 3, startsFirst: true },
  'auto-rollback': { replicas: 2, rollsBack: true },
  // A task finishes a long job before it exits.
  worker: { stopGraceMs: 400_000, onlyCause: 'update' },
  'slow-restart': { restartDelayMs: 60_000, onlyCause: 'update' },
  volume: LOCAL,
  'volume-start-first': { ...LOCAL, startsFirst: true },
  'shared-volume': {
    mounts: [{ ...VOLUME, volumeShared: true }],
    startsFirst: true,
    hasLocalData: true,
    sharesData: true,
  },
  nfs: {
    mounts: [NFS],
    stopGraceMs: 180_000,
    startsFirst: true,
    isExclusive: true,
    isUnfenced: true,
  },
  'exclusive-volume': { mounts: [{ ...NFS, volumeExclusive: true }], isExclusive: true },
  'anonymous-volume': { ...LOCAL, ...ANONYMOUS },
  group: { ...GROUP, replicas: 3 },
  // Replicas on one node would share their copy. A case can take three nodes away.
  'group-preferred': {
    ...GROUP,
    replicas: 3,
    maxPerNode: 1,
    mounts: [PREFERRED],
    movesData: true,
    nodes: 6,
  },
  'group-of-services': { ...GROUP, ...ANONYMOUS, stack: 'db', peers: ['app2', 'app3'], nodes: 4 },
  'static-address': { addresses: ['10.9.0.101', '10.9.0.102'], isExclusive: true },
  'host-port': { ...TIGHT, hostPort: 8080 },
  full: { ...TIGHT, cpus: 3 },
  'one-per-node': { replicas: 4, maxPerNode: 1, isTight: true },
  'on-failure': { maxAttempts: 3 },
  global: { mode: 'global' },
  'global-host-port': { ...TIGHT, mode: 'global', hostPort: 8080 },
  job: { mode: 'replicatedJob', replicas: 2, isExclusive: true },
  'global-job': { mode: 'globalJob', isExclusive: true },
  // Evicting either neighbour makes room for another task.
  priority: {
    ...TIGHT,
    cpus: 1,
    priority: 10,
    neighbours: { site: { replicas: 3, cpus: 1.5 }, monitor: MONITOR },
  },
}
