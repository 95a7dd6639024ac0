// A simulated node, on which every container starts at once and stays healthy.
import { type InitOf, make } from '../../proto/codec.ts'
import {
  type EngineDescriptionInit,
  DependencyCondition,
  type Mount,
  MountType,
  type StreamFrame,
  type StreamRequest,
  type Task,
  TaskState,
  v1,
  type VolumeOrder,
} from '../../proto/index.ts'
import { LOG_FORMAT } from '../../proto/log-format.ts'
import { errorFrame } from '../../proto/status.ts'
import { duplexPair } from '../../runtime/duplex.ts'
import { withUnboundMounts } from '../../services/data/bound-volume.ts'
import { isPreferredTarget } from '../../services/data/kept-volumes.ts'
import { taskName } from '../../services/task/task.ts'
import { aDescription, FakeAgent } from '../manager/fake-agent.ts'
import type { World } from '../manager/world.ts'
import type { Disk } from './disk.ts'
import { SimulatedCheckpoints } from './node-checkpoints.ts'
import { type AskedNode, answer, sha256 } from './node-requests.ts'
import { SimulatedBackups } from './node-backups.ts'

export interface NodeOptions {
  readonly hostname?: string | undefined
  readonly labels?: Readonly<Record<string, string>>
  readonly isWorker?: boolean
  readonly volumeDrivers?: readonly string[]
  /** Overrides what the node reports about its engine. */
  readonly engine?: EngineDescriptionInit
}

export const mountsOf = (task: Task): readonly Mount[] =>
  withUnboundMounts(task).spec?.container?.mounts ?? []

export class SimulatedNode extends FakeAgent {
  readonly id: string
  readonly disk: Disk
  readonly checkpoints: SimulatedCheckpoints
  readonly backups: SimulatedBackups
  readonly unanswered: string[] = []
  setAsideContainers: readonly { readonly Id: string }[] = []
  outsideContainers: readonly { readonly State: string }[] | undefined = []
  /** Describes each start that a real engine would have refused. */
  readonly faults: string[] = []
  /** How long a container takes to stop. */
  stopMs: (task: Task) => number = () => 0
  onReport: (task: Task, state: TaskState) => void = () => undefined
  /** Called before a step of a move, or its clean-up. An error fails the request. */
  onVolumeOrder: (order: VolumeOrder) => Error | undefined = () => undefined
  onAssignments: () => void = () => undefined
  /** Changing this gives every tag another digest. */
  registryVersion = ''
  /** The paths that images declare with VOLUME, by name. */
  readonly imageVolumes = new Map<string, readonly string[]>()
  /** The images that the engine lists. All others are pulled when a task needs them. */
  readonly builtImages = new Set<string>()
  images: AskedNode['images']
  readonly #options: NodeOptions
  /** The tasks whose anonymous volumes exist. A repeated report does not create them again. */
  readonly #created = new Set<string>()

  constructor(world: World, id: string, disk: Disk, options: NodeOptions) {
    super(world, id)
    this.id = id
    this.disk = disk
    this.checkpoints = new SimulatedCheckpoints(disk)
    this.backups = new SimulatedBackups(world.clock, disk)
    this.#options = options
    this.outcome = task => this.#start(task)
    this.details = (task, state) => ({
      // Like a real agent, it reports no volumes for a container that has never started.
      ...((state === TaskState.RUNNING || this.#created.has(task.id)) &&
        this.#anonymousVolumes(task, state)),
      ...(state === TaskState.COMPLETE &&
        task.spec?.restart?.unlessCompleted && { container: { finishedWork: true } }),
    })
    this.onStream = request => this.#answer(request)
  }

  override connect(): void {
    const { hostname = this.id, volumeDrivers = [] } = this.#options
    const plugins = volumeDrivers.map(name => ({ type: 'Volume', name }))
    const description = {
      ...aDescription(this.id),
      hostname,
      resources: { nanoCpus: 64e9, memoryBytes: 256 * 2 ** 30 },
      engine: {
        version: '28.5.2',
        apiVersion: '1.51',
        storageDriver: 'overlay2',
        plugins,
        ...this.#options.engine,
      },
      logFormat: LOG_FORMAT,
    }
    super.connect({ description, takesRoutes: true })
  }

  override report(task: Task, state: TaskState, reason = '', error = ''): void {
    const report = (): void => {
      this.onReport(task, state)
      super.report(task, state, reason, error)
    }
    const delayMs = state === TaskState.SHUTDOWN ? this.stopMs(task) : 0
    if (delayMs > 0) this.world.clock.after(delayMs, report)
    else report()
  }

  override acknowledge(): void {
    this.onAssignments()
    super.acknowledge()
  }

  #start(task: Task): TaskState {
    for (const mount of mountsOf(task)) {
      const { type, source, bindCreateSource } = mount
      const mustExist = type === MountType.BIND && !bindCreateSource
      if (mustExist && !task.newPaths.includes(source) && !this.disk.state(source))
        this.faults.push(`${taskName(task)} started on ${this.id}, which lacks ${source}`)
      this.disk.mount(mount)
    }
    const completes = task.desiredState === TaskState.COMPLETE || this.#isAwaited(task)
    return completes ? TaskState.COMPLETE : TaskState.RUNNING
  }

  /** A service whose completion another one awaits is a script that exits. */
  #isAwaited({ serviceName }: Task): boolean {
    return this.world.store
      .view(tx => tx.list('service'))
      .some(({ spec }) =>
        spec?.rollout?.dependsOn.some(
          ({ service, condition }) =>
            service === serviceName && condition === DependencyCondition.DEPENDENCY_COMPLETED,
        ),
      )
  }

  #anonymousVolumes(task: Task, state: TaskState): InitOf<typeof v1.TaskStatus> {
    const names: Record<string, string> = {}
    const output: Record<string, string> = {}
    const mounts = mountsOf(task)
    const isKept = task.storage?.keepsVolumes
    const { image = '', preStart } = task.spec?.container ?? {}
    const declared = this.imageVolumes.get(image) ?? []
    const ofService = this.imageVolumes.get(preStart?.serviceImage?.name ?? image) ?? []
    for (const target of new Set([...mounts.map(each => each.target), ...declared])) {
      const listed = mounts.find(each => each.target === target)
      if (listed && (listed.type !== MountType.VOLUME || listed.source !== '')) continue
      const inherited = task.storage?.inheritedVolumes[target]
      const name = inherited ?? sha256(`${task.id} ${target}`)
      if (!this.#created.has(task.id)) this.disk.volume(name).isWritten = true
      if (inherited || (isKept && (listed || ofService.includes(target)))) names[target] = name
      else if (!isPreferredTarget(task.spec, target)) output[target] = name
    }
    this.#created.add(task.id)
    if (task.keepsOutput && state > TaskState.RUNNING && Object.keys(output).length > 0)
      return { anonymousVolumes: { names, output: { names: output } } }
    return isKept ? { anonymousVolumes: { names } } : {}
  }

  #answer(request: StreamRequest): void {
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const first = make(v1.StreamFrame, { streamId: request.id })
    this.world.dispatcher.attachStream({ nodeId: this.id }, first, theirs)
    if (request.volume?.kind === 'checkpoint') return this.checkpoints.serve(request, ours)
    if (this.backups.serve(request, ours)) return
    const rejection = request.volume && this.onVolumeOrder(request.volume)
    if (rejection) return ours.send(make(v1.StreamFrame, errorFrame(rejection)))
    ours.send(make(v1.StreamFrame, { ...answer(this, request), streamId: request.id }))
  }
}
