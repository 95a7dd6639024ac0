// A plan describes one run as plain data, so that it can be saved as JSON and replayed.

export const NODES = ['h1', 'h2', 'h3'] as const
export const STACKS = ['shop', 'blog'] as const
/** The service outside the stacks that fills the cluster in the step `evict`. */
export const BATCH = 'batch'
/** The service outside the stacks that exhausts a node's memory in the step `memory-leak`. */
export const LEAK = 'leak'
/** Appended to a stack's name for its sealed copy, and to the IDs of that copy's applications. */
export const COPY_SUFFIX = '-copy'
/** The administrator's stack, whose services form a group. */
export const GROUP = 'ring'
/** Its volume has preferred locality. The other members wait for their nodes. */
export const PREFERRED_MEMBER = 'member3'
export const MEMBERS: readonly string[] = ['member1', 'member2', PREFERRED_MEMBER]
export type StackName = (typeof STACKS)[number]

/** One version of an application. */
export interface App {
  /** Identifies the application and its data, even after its service is renamed. */
  readonly id: string
  readonly stack: StackName
  readonly name: string
  readonly program: 'postgres' | 'web'
  readonly storage: 'none' | 'volume' | 'relative' | 'absolute' | 'image'
  /** `site` is a read-only directory with many files. */
  readonly config: 'none' | 'read-only' | 'writable' | 'site'
  readonly image: 'built' | 'pulled'
  readonly isRoot: boolean
  readonly replicas: number
  readonly startSeconds: number
  readonly hasHealthCheck: boolean
  readonly hasRoute: boolean
  /** The published port, or 0. */
  readonly port: number
  readonly protection: 'none' | 'backups' | 'failover'
  /** The networks of its stack that the application joins. @default 'default' */
  readonly network?: 'default' | 'backend' | 'both'
  /** Appended to the networks' names once the team has renamed them. */
  readonly networkSuffix?: string
  /** The networks that it stays on while they are being renamed. */
  readonly formerNetworks?: readonly string[]
  /** The MTU of its stack's networks, which only a new network can change. */
  readonly networkMtu?: number
  /** The versions of the image, the configuration file and the environment. */
  readonly code: number
  readonly settings: number
  readonly environment: number
  readonly flaw?: Flaw
  readonly buildHangs?: boolean
  readonly isGlobal?: boolean
  /** Whether the file gives the route to another service, which crashes. */
  readonly isRouteMoved?: boolean
  /** The maximum number of replicas, if the application scales by its requests. */
  readonly autoscaleTo?: number
  /** An application with a priority also reserves CPU time. */
  readonly priority?: number
}

export type Flaw = 'crash' | 'wrong-port' | 'bad-settings'
export type Part = 'code' | 'settings' | 'environment'
/** `teammate` is a fresh clone that belongs to another user ID. */
export type Origin = 'laptop' | 'teammate' | 'node'

/** Every action applies to one application, or to its stack or node. */
export type Action = { readonly app: string } & (
  | { readonly do: 'deploy'; readonly from: Origin }
  | { readonly do: 'edit'; readonly from: Origin; readonly part: Part }
  | { readonly do: 'edit-in-console' }
  | { readonly do: 'run-locally' }
  | { readonly do: 'run-command' }
  | { readonly do: 'search-logs' }
  | { readonly do: 'export-stack' }
  | { readonly do: 'ship-bad-version'; readonly flaw: Flaw; readonly unnoticedSeconds: number }
  | {
      readonly do: 'release-bug'
      readonly bug: 'crash' | 'late-crash' | 'errors'
      readonly next: 'roll-back' | 'resume' | 'release-again'
    }
  | { readonly do: 'push'; readonly part: Part; readonly crashes: boolean }
  | { readonly do: 'sync-commit' }
  | { readonly do: 'roll-back' }
  | { readonly do: 'deploy-with-checkpoint' }
  | { readonly do: 'undo-release' }
  | { readonly do: 'restart'; readonly via: 'cli' | 'console' }
  | { readonly do: 'restart-stack' }
  | { readonly do: 'stop-and-start'; readonly by: 'start' | 'deploy' }
  | { readonly do: 'rename'; readonly prune: boolean }
  | { readonly do: 'rename-networks' }
  | { readonly do: 'change-networks' }
  | { readonly do: 'deploy-during-migration'; readonly isJob: boolean }
  | { readonly do: 'scale' }
  | { readonly do: 'mistype-constraint' }
  | { readonly do: 'mistype-image' }
  | { readonly do: 'mistype-port' }
  | { readonly do: 'move-route' }
  | { readonly do: 'split-path' }
  | { readonly do: 'scale-database' }
  | { readonly do: 'change-mode' }
  | { readonly do: 'change-device' }
  | { readonly do: 'scale-unshared' }
  | { readonly do: 'force-hook' }
  | { readonly do: 'promote-images' }
  | { readonly do: 'clone-stack' }
  | { readonly do: 'restore-into' }
  | { readonly do: 'remove-label' }
  | { readonly do: 'autoscale' }
  | { readonly do: 'evict' }
  | { readonly do: 'remove-and-redeploy'; readonly from: Origin }
  | { readonly do: 'prune' }
  | { readonly do: 'renumber' }
  | { readonly do: 'drain' }
  | { readonly do: 'drain-member' }
  | { readonly do: 'edit-after-drain' }
  | { readonly do: 'update-group' }
  | { readonly do: 'move' }
  | { readonly do: 'back-up' }
  | { readonly do: 'restore'; readonly snapshot: 'oldest' | 'newest' }
  | { readonly do: 'back-up-stack' }
  | { readonly do: 'restore-stack' }
  | { readonly do: 'add-destination' }
  | { readonly do: 'restore-at'; readonly from: 'cluster' | 'offsite' }
  | { readonly do: 'undo-restore' }
  | { readonly do: 'restore-discarding' }
  | { readonly do: 'remove-set-aside' }
)

export const FAULTS = [
  'network-pause',
  'link-cut',
  'overlay-blocked',
  'daemon-stopped',
  'daemon-killed',
  'engine-frozen',
  'engine-dead',
  'container-crash',
  'disk-nearly-full',
  'slow-disks',
  'memory-leak',
  'reboot',
  'power-cut',
  'quorum-lost',
] as const
export type FaultName = (typeof FAULTS)[number]

export interface Fault {
  readonly do: FaultName
  /**
   * The fault affects a node that runs this application. `quorum-lost` affects the other two, and
   * `slow-disks` affects all.
   */
  readonly app: string
  readonly seconds: number
  readonly meanwhile?: Action
  /** For a power cut: whether the administrator replaces the group's members on that node. */
  readonly replacesMembers?: boolean
}

export type Step = Action | Fault

export interface Plan {
  readonly apps: readonly App[]
  readonly stacks: Readonly<Record<StackName, { readonly from: Origin; readonly isGit: boolean }>>
  readonly hasGroup?: boolean
  readonly steps: readonly Step[]
}

export const isFault = (step: Step): step is Fault => 'seconds' in step
export const isPush = (step: Step): boolean =>
  ['push', 'sync-commit'].includes((isFault(step) ? step.meanwhile : step)?.do ?? '')
export const serviceOf = ({ stack, name }: App): string => `${stack}_${name}`
export const inCopy = (app: App): App => ({ ...app, id: app.id + COPY_SUFFIX })
export const isInCopy = ({ id }: App): boolean => id.endsWith(COPY_SUFFIX)
export const hostNameOf = ({ stack, name }: App): string => `${name}.${stack}.test`
export const containerPortOf = ({ program }: App): number => (program === 'web' ? 8080 : 5432)
export const dataDirOf = ({ program }: App): string =>
  program === 'web' ? '/data' : '/var/lib/postgresql/data'
export const networksOf = ({
  network = 'default',
  networkSuffix = '',
  formerNetworks = [],
}: App): readonly string[] =>
  (network === 'both' ? ['default', 'backend'] : [network])
    .map(name => name + networkSuffix)
    .concat(formerNetworks)
export const hasData = ({ storage, config }: App): boolean =>
  storage !== 'none' || config === 'writable'
export const hasProjectFiles = ({ config }: App): boolean =>
  config === 'read-only' || config === 'site'

/** Whether the file declares that two versions may use the application's volume at once. */
export const sharesData = (app: App): boolean =>
  app.program === 'web' &&
  app.storage === 'volume' &&
  app.config !== 'writable' &&
  app.hasHealthCheck &&
  app.hasRoute

/** Whether several replicas would see the same records. */
export const canScaleOut = ({ program, storage }: App): boolean =>
  program === 'web' && storage !== 'volume' && storage !== 'image'
