import type { ContainerSpec, Mount, Task } from '../../../proto/index.ts'
import { failAs, hasCode, StatusError, toStatusError } from '../../../runtime/errors.ts'
import { withSlotHostname } from '../../../services/task/identity.ts'
import { isStandby } from '../../../services/task/standby.ts'
import { containerName } from '../../../services/task/task.ts'
import { expandTask } from '../../../services/template/expand.ts'
import { liveLinks } from '../files.ts'
import type { TaskObjects } from '../types.ts'
import { withInheritedVolumes } from './anonymous-volumes.ts'
import type { TaskDeps } from './controller-deps.ts'
import { containerSpec, createBody } from './convert.ts'
import { createContainer } from './create.ts'
import { phaseOf, runFailure } from './failure.ts'
import { HOSTS, hostsFile } from './hosts-file.ts'
import { payloadFiles, resolvFile } from './payloads.ts'
import {
  connectRemaining,
  type PulledImages,
  pullImages,
  requireRunnable,
} from './prepare-steps.ts'
import { subpathMounts } from './subpaths.ts'
import type { TaskImage } from './task-images.ts'
import { prepareMounts, requireTaskData } from './task-mounts.ts'
import { prepareNetworks } from './task-networks.ts'
import { existingVolumes, withFilledVolumes, withoutCopies } from './step-volumes.ts'

/** Creates a task's container, and provides its image, networks, files and mounts. */
export class ContainerPreparer {
  /** Returns the task with its latest spec. */
  readonly #task: () => Task
  readonly #objects: TaskObjects
  readonly #deps: TaskDeps
  readonly #name: string
  #createdId: string | undefined
  /** The container's mounts, once this agent process has prepared them. */
  #mounts: readonly Mount[] | undefined
  /** The volumes that a step may have prepared, because they existed before the first attempt. */
  #preparedVolumes: ReadonlySet<string> | undefined

  constructor(task: () => Task, objects: TaskObjects, deps: TaskDeps) {
    this.#task = task
    this.#objects = objects
    this.#deps = deps
    this.#name = containerName(task())
  }

  /** Returns the ID of the container that has just been created, only once. */
  takeCreatedId(): string | undefined {
    const id = this.#createdId
    this.#createdId = undefined
    return id
  }

  async prepare(isAbsent: boolean, signal: AbortSignal): Promise<void> {
    const { adapter, clusterId, subpaths, databases } = this.#deps
    const expanded = expandTask(this.#task(), this.#objects.node())
    const task = withSlotHostname({ ...this.#task(), spec: expanded })
    const spec = containerSpec(task)
    const payloads = payloadFiles(task, this.#objects)
    // Skip the lookup if the container was just observed to be absent. If it does exist, `create`
    // detects the conflict.
    const existing = isAbsent ? undefined : await adapter.inspect(this.#name)
    if (existing && phaseOf(existing.State.Status) !== 'created') return
    const [networking, apiVersion, image] = await Promise.all([
      prepareNetworks(task, this.#deps).catch(failAs('network')),
      this.#deps.apiVersion(),
      existing
        ? { reference: spec.image, id: undefined, mounts: spec.mounts }
        : this.#provideImages(task, signal),
    ])
    signal.throwIfAborted()
    requireRunnable(image, spec, this.#objects.node().description)
    const resolv = networking.resolvConf === undefined ? [] : [resolvFile(networking.resolvConf)]
    const hosts = hostsFile(task, payloads)
    const allFiles = [...payloads, ...resolv, ...(hosts ? [hosts] : [])]
    const provided = { ...spec, mounts: await this.#provideVolumes(task, image, signal) }
    if (!existing) await databases?.decide(provided, image.reference).catch(failAs('mount'))
    const container = databases?.apply(provided) ?? provided
    const mounts = (this.#mounts = container.mounts)
    const files = await this.#deps.files.write(task.id, allFiles, mounts, spec.usernsMode)
    signal.throwIfAborted()
    const oomScoreAdj = this.#deps.memory?.scoreOf(task.id)
    const ranked = oomScoreAdj ? { ...container, oomScoreAdj } : container
    const body = createBody(
      { ...task, spec: { ...task.spec, container: ranked } },
      { clusterId, networking, files, apiVersion, image: image.reference },
    )
    const create = (given: typeof body): Promise<string> => this.#create(given, spec)
    const id =
      existing?.Id ??
      (await (this.hasSubpaths ? subpaths.create(task.id, body, create) : create(body)))
    await this.#requireImage(id, image).catch(failAs('image'))
    const named = hostsFile(task, payloads, id)
    const hostsPath = files.find(({ target }) => target === HOSTS)?.source
    if (named && hostsPath) await this.#deps.hostFiles.overwrite(hostsPath, named.data)
    await this.#deps.files.grant(id, files).catch(failAs('mount'))
    if (!this.hasSubpaths) await adapter.link(id, liveLinks(allFiles))
    // The task's predecessor is stopped once this one is prepared.
    else if (isStandby(task)) await subpaths.check(subpathMounts(mounts)).catch(failAs('mount'))
    await connectRemaining(adapter, id, { networking, apiVersion }).catch(failAs('network'))
  }

  async #provideImages(task: Task, signal: AbortSignal): Promise<PulledImages> {
    const { images, tracker } = this.#deps
    const spec = containerSpec(task)
    const image = await pullImages(images, task.id, spec, signal).catch(failAs('image'))
    if (image.id !== undefined) tracker?.used(image.id)
    return image
  }

  async #provideVolumes(
    task: Task,
    { reference, serviceImage, mounts }: PulledImages,
    signal: AbortSignal,
  ): Promise<readonly Mount[]> {
    const { adapter } = this.#deps
    const image = { reference: serviceImage ?? reference, mounts }
    const declared = await withInheritedVolumes(adapter, task, image).catch(failAs('mount'))
    if (!task.spec?.container?.preStart) return prepareMounts(this.#deps, task, declared, signal)
    this.#preparedVolumes ??= await existingVolumes(adapter, declared).catch(failAs('mount'))
    const prepared = await prepareMounts(this.#deps, task, declared, signal)
    const provided = withoutCopies(prepared, this.#preparedVolumes)
    if (!serviceImage) return provided
    return withFilledVolumes(adapter, task, serviceImage, provided).catch(failAs('mount'))
  }

  get hasSubpaths(): boolean {
    return subpathMounts(this.#mounts ?? this.#task().spec?.container?.mounts ?? []).length > 0
  }

  async provideMounts(): Promise<void> {
    const { adapter, subpaths, newDirectories } = this.#deps
    const task = { ...this.#task(), spec: expandTask(this.#task(), this.#objects.node()) }
    const mounts = this.#mounts ?? containerSpec(task).mounts
    if (mounts.length === 0) return
    await requireTaskData(this.#deps, task)
    if (this.hasSubpaths) await subpaths.provide(task.id, subpathMounts(mounts))
    await newDirectories.grant(task, this.#name, mounts)
    if (!this.hasSubpaths) return
    // Create the symbolic links only at this point, because the engine has to mount the container's
    // volumes to write the links.
    await adapter.link(this.#name, liveLinks(payloadFiles(task, this.#objects)))
  }

  /**
   * Verifies that the container uses the expected image. A pull or build may have moved the tag to
   * another image just before the create call.
   */
  async #requireImage(containerId: string, { reference, id }: TaskImage): Promise<void> {
    if (id === undefined || reference === id) return
    const { adapter } = this.#deps
    if ((await adapter.inspect(containerId))?.Image === id) return
    this.#createdId = undefined
    await adapter.remove(this.#name)
    throw new StatusError(
      'Aborted',
      `image ${reference} changed while the container was being created`,
    )
  }

  async #create(body: object, spec: ContainerSpec): Promise<string> {
    try {
      const { Id: id, Warnings: warnings } = await createContainer(
        this.#deps,
        this.#name,
        body,
        spec,
      )
      for (const warning of warnings ?? [])
        this.#deps.log.warn('container created with a warning', { container: this.#name, warning })
      this.#createdId = id
      return id
    } catch (error) {
      // A name conflict means that an earlier call created the container but the response was lost.
      const existing =
        hasCode(error, 'AlreadyExists') && (await this.#deps.adapter.inspect(this.#name))
      if (existing) return existing.Id
      throw runFailure(spec.image, toStatusError(error))
    }
  }
}
