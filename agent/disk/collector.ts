// Removes images and build cache, least recently used first, until enough space is free.
// @see docs/design/images.md
import { type ImageRemoval, RemovalVerdict } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { hasCode, messageOf } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { contentOf, exactContentOf } from '../../services/docker/images/content.ts'
import { SERVICE_ID, TASK_ID } from '../executor/docker/labels.ts'
import { type RemovalCandidate, isRemovable, nextCandidate } from './candidates.ts'
import {
  type EngineStorage,
  type StoredContainer,
  type StoredImage,
  storedImageOf,
} from './engine-storage.ts'
import type { ImageLedger } from './ledger.ts'

/** After the last image, the remaining build cache is removed in steps, by time since last use. */
const CACHE_AGES_MS = [7 * 86_400_000, 86_400_000, 3_600_000, 300_000, 0]

export interface CollectorDeps {
  readonly clock: Clock
  readonly log: Log
  readonly ledger: ImageLedger
  readonly storage: EngineStorage
  /**
   * Requests the leader's permission to remove an image.
   * @throws StatusError if there is no leader
   */
  review(removal: ImageRemoval): Promise<RemovalVerdict>
  /** Whether the task is assigned to this node and has finished. */
  hasFinished(taskId: string): boolean
  /** Copies a container's log into the node's archive. */
  archiveLog?(containerId: string): Promise<void>
  removed(kind: 'image' | 'container'): void
  prunedCache(bytes: number): void
}

export interface CollectionGoal {
  /** Measures the disk. Also returns true to cancel the collection. */
  isReached(): Promise<boolean>
  /** Whether space is so short that the containers of finished tasks may be removed too. */
  isUrgent(): boolean
}

export interface CollectionResult {
  isReached: boolean
  /** The leader's verdict for each image that it did not allow to be removed. */
  readonly kept: Map<string, RemovalVerdict>
  /** The last error. A failure to remove one item does not stop the collection. */
  error: string
}

interface Inventory {
  readonly images: readonly StoredImage[]
  readonly containers: readonly StoredContainer[]
}

export class Collector {
  readonly #deps: CollectorDeps

  constructor(deps: CollectorDeps) {
    this.#deps = deps
  }

  /**
   * Drops ledger entries whose images no longer exist, and marks the images of running containers
   * as used.
   */
  survey(): Promise<Inventory> {
    const { clock, ledger, storage } = this.#deps
    return ledger.update(async () => {
      if (ledger.entries.size === 0) return { images: [], containers: [] }
      const [images, containers] = await Promise.all([storage.images(), storage.containers()])
      const present = new Set(images.map(({ id }) => id))
      for (const id of ledger.entries.keys()) if (!present.has(id)) ledger.entries.delete(id)
      for (const { ImageID, State } of containers)
        if (State === 'running') ledger.amend(ImageID, { usedAtMs: clock.now() })
      return { images, containers }
    })
  }

  async collect(goal: CollectionGoal): Promise<CollectionResult> {
    const result: CollectionResult = { isReached: false, kept: new Map(), error: '' }
    await this.#sweep(goal, result, () => false)
    if (!result.isReached && goal.isUrgent())
      await this.#sweep(goal, result, each => goal.isUrgent() && this.#isFinishedTask(each))
    if (!result.isReached) await this.#removeFinishedTasks(goal, result)
    return result
  }

  /** The last resort. A finished task's logs and files can be larger than its image. */
  async #removeFinishedTasks(goal: CollectionGoal, result: CollectionResult): Promise<void> {
    const { log, storage } = this.#deps
    if (!goal.isUrgent()) return
    // The engine lists the newest container first.
    for (const container of (await storage.containers()).toReversed()) {
      if (!this.#isFinishedTask(container)) continue
      try {
        await this.#deps.archiveLog?.(container.Id)
        await storage.removeContainer(container.Id)
        log.info('removed container to free disk space', { task_id: container.Labels?.[TASK_ID] })
        this.#deps.removed('container')
      } catch (error) {
        result.error = messageOf(error)
      }
      if ((result.isReached = await goal.isReached()) || !goal.isUrgent()) return
    }
  }

  async #sweep(
    goal: CollectionGoal,
    result: CollectionResult,
    isDisposable: (container: StoredContainer) => boolean,
  ): Promise<void> {
    const { clock, ledger } = this.#deps
    const { images: all, containers } = await this.survey()
    let images = all
    const tried = new Set(result.kept.keys())
    const failed = (error: unknown): false => {
      // A conflict means that a container or a build has just started to use the image.
      if (!hasCode(error, 'AlreadyExists')) result.error = messageOf(error)
      return false
    }
    const pruneCache = async (unusedMs: number): Promise<boolean> => {
      if (ledger.hasBuilt) await this.#pruneCache(unusedMs).catch(failed)
      return (result.isReached = await goal.isReached())
    }
    for (;;) {
      const [{ entries }, nowMs] = [ledger, clock.now()]
      const next = nextCandidate({ entries, images, containers, isDisposable, tried, nowMs })
      if (!next) break
      // Remove older cache first. This also frees the layers of the previously removed image.
      if (await pruneCache(Math.max(1, nowMs - next.usedAtMs))) return
      tried.add(next.id)
      if (await this.#remove(next, result).catch(failed))
        images = images.filter(({ id }) => id !== next.id)
      if ((result.isReached = await goal.isReached())) return
    }
    for (const ageMs of CACHE_AGES_MS) if (await pruneCache(ageMs)) return
  }

  async #pruneCache(unusedMs: number): Promise<void> {
    const bytes = await this.#deps.storage.pruneBuildCache(unusedMs)
    if (bytes === 0) return
    this.#deps.log.info('removed build cache to free disk space', { bytes })
    this.#deps.prunedCache(bytes)
  }

  /** @returns whether the image is gone */
  async #remove({ id, containers }: RemovalCandidate, result: CollectionResult): Promise<boolean> {
    const { clock, log, ledger, storage } = this.#deps
    const entry = await ledger.update(() => ledger.entries.get(id))
    const inspected = await storage.inspect(id)
    if (!inspected) return true
    const image = storedImageOf(inspected)
    if (!entry || !isRemovable(image, entry, clock.now())) return false
    const { tags, digests } = image
    const { pulled, deployed } = entry
    const [content, exactContent] = [contentOf(inspected), exactContentOf(inspected)]
    const verdict = await this.#deps.review({
      id,
      content,
      exactContent,
      tags,
      digests,
      pulled,
      deployed,
    })
    if (verdict !== RemovalVerdict.REMOVAL_ALLOWED) {
      result.kept.set(id, verdict)
      if (verdict === RemovalVerdict.REMOVAL_REVISION_NEEDS)
        await ledger.update(() => ledger.amend(id, { deployed: true }))
      return false
    }
    // The verdict is outdated if the image was used, rebuilt, tagged or looked up in the meantime.
    const latest = storedImageOf((await storage.inspect(id)) ?? {})
    const isUnchanged = await ledger.update(() => ledger.entries.get(id) === entry)
    if (!isUnchanged || latest.tags.some(tag => !tags.includes(tag))) return false
    for (const container of containers) {
      await this.#deps.archiveLog?.(container.Id)
      await storage.removeContainer(container.Id)
      this.#deps.removed('container')
    }
    await storage.removeImage(id)
    // If the image was brought again during the removal, it has a new entry that must be kept.
    await ledger.update(() => ledger.entries.get(id) === entry && ledger.entries.delete(id))
    log.info('removed image to free disk space', { image: id, tags, containers: containers.length })
    this.#deps.removed('image')
    return true
  }

  /** Standalone containers have no service, and are never removed. */
  #isFinishedTask({ State, Labels }: StoredContainer): boolean {
    const { [SERVICE_ID]: serviceId = '', [TASK_ID]: taskId = '' } = Labels ?? {}
    const isStopped = State === 'exited' || State === 'created'
    return isStopped && serviceId !== '' && this.#deps.hasFinished(taskId)
  }
}
