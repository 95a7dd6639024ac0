// Keeps the ledger up to date. An image belongs to Skein if it was absent before one of Skein's
// engine calls and the call's response refers to it. Both conditions are needed: the user may have
// had the image already, or may be building another one on the engine at the same time.
// @see docs/design/images.md
import type { Readable } from 'node:stream'
import type { Clock } from '../../runtime/clock.ts'
import { detach } from '../../runtime/detach.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { Log } from '../../runtime/log.ts'
import { isRetainingName } from '../../services/docker/images/holders.ts'
import { shortName } from '../../services/spec/image.ts'
import type { EngineStorage, StoredImage } from './engine-storage.ts'
import type { ImageLedger } from './ledger.ts'
import { ImageMentions } from './mentions.ts'

/** How long a client has to use an image that it pulled, or that it built without a tag. */
export const NEW_IMAGE_HOLD_MS = 120_000
/** How long a deploy may take from resolving an image name to storing the revision. */
export const LOOKUP_HOLD_MS = 15_000

const ADDS_IMAGES = /^\/(?:build|grpc|commit|images\/(?:create|load|.+\/tag))$/

export interface ImageTrackerDeps {
  readonly clock: Clock
  readonly log: Log
  readonly ledger: ImageLedger
  readonly storage: Pick<EngineStorage, 'images'>
  /** Called after each call that may have added images. */
  arrived(isOutOfSpace: boolean): void
}

interface Arrival {
  /** The engine's images before the call, or undefined if they could not be listed. */
  readonly before: readonly StoredImage[] | undefined
  readonly mentions: ImageMentions
  readonly pulled: boolean
  readonly deployed: boolean
  readonly isBuild?: boolean
}

export class ImageTracker {
  readonly #deps: ImageTrackerDeps
  /** Finished calls that have not been recorded yet. They share one listing of the images. */
  readonly #arrivals: Arrival[] = []
  /** The listing in progress for calls that are about to begin. */
  #listing: Promise<Arrival['before']> | undefined

  constructor(deps: ImageTrackerDeps) {
    this.#deps = deps
  }

  /**
   * Runs a pull or a copy for a task, and records the image.
   * @param fetch returns the image's ID if the image may have been stored without its name
   */
  async fetch<T extends string | void>(
    image: string,
    source: 'registry' | 'node',
    fetch: () => Promise<T>,
  ): Promise<T> {
    const before = await this.#listBefore()
    const mentions = new ImageMentions()
    try {
      const id = await fetch()
      mentions.add(id || image)
      return id
    } catch (error) {
      mentions.scan(messageOf(error))
      throw error
    } finally {
      this.#record({ before, mentions, pulled: source === 'registry', deployed: true })
    }
  }

  /** Records that a task is about to start from an image. */
  used(id: string): void {
    const { clock, ledger } = this.#deps
    this.#change(() => ledger.amend(id, { usedAtMs: clock.now(), heldUntilMs: 0, deployed: true }))
  }

  /**
   * Call this before forwarding a request from a manager or a client to the engine.
   * @returns a function to call with the response body, if the request may add images
   */
  async observe(method: string, target: string): Promise<((output: Readable) => void) | undefined> {
    const [versioned = '', search = ''] = target.split('?', 2)
    // The leader's own requests have no API version in their path.
    if (method === 'GET') this.#readByLeader(versioned)
    const path = versioned.replace(/^\/v[\d.]+/, '')
    if (method !== 'POST' || !ADDS_IMAGES.test(path)) return undefined
    const query = new URLSearchParams(search)
    const mentions = new ImageMentions()
    if (path.endsWith('/tag'))
      mentions.add([query.get('repo'), query.get('tag')].filter(Boolean).join(':'))
    const pulled = path === '/images/create' && !query.get('fromSrc')
    const isBuild = path === '/build' || path === '/grpc'
    // The leader tags only the images of revisions.
    const deployed = versioned === path && isRetainingName(query.get('tag') ?? '')
    const arrival = { before: await this.#listBefore(), mentions, pulled, deployed, isBuild }
    return output => {
      // Unlike on(), prependListener() does not start the flow before the consumer is attached.
      output.prependListener('data', (chunk: Buffer) => mentions.scan(chunk.toString('latin1')))
      output.once('close', () => this.#record(arrival))
    }
  }

  /** The leader inspects an image to resolve its name, and exports it for another node's task. */
  #readByLeader(path: string): void {
    const { clock, ledger } = this.#deps
    const [, reference, action] = /^\/images\/(.+)\/(json|get)$/.exec(path) ?? []
    if (reference === undefined) return
    const tag = shortName(reference)
    this.#change(() => {
      const nowMs = clock.now()
      // A tag that has moved is listed in several entries, and belongs to the last one.
      const [id] =
        [...ledger.entries].findLast(
          ([key, { tags }]) => key === reference || tags.includes(tag),
        ) ?? []
      const entry = id === undefined ? undefined : ledger.entries.get(id)
      if (id === undefined || !entry) return
      if (action === 'get') ledger.amend(id, { usedAtMs: nowMs, heldUntilMs: 0, deployed: true })
      else if (id !== reference && entry.deployed)
        ledger.amend(id, { heldUntilMs: Math.max(entry.heldUntilMs, nowMs + LOOKUP_HOLD_MS) })
    })
  }

  #list(): Promise<readonly StoredImage[] | undefined> {
    return this.#deps.storage.images().catch((error: unknown) => {
      this.#deps.log.warn('failed to list images; a new image will not be removed automatically', {
        error: messageOf(error),
      })
      return undefined
    })
  }

  #listBefore(): Promise<Arrival['before']> {
    return (this.#listing ??= this.#list().finally(() => (this.#listing = undefined)))
  }

  #record(arrival: Arrival): void {
    const { ledger, clock } = this.#deps
    if (this.#arrivals.push(arrival) > 1) return
    this.#change(async () => {
      const arrivals = this.#arrivals.splice(0)
      // Clients also connect to BuildKit just to query it.
      ledger.hasBuilt ||= arrivals.some(({ isBuild, mentions }) => isBuild && !mentions.isEmpty)
      const after = await this.#list()
      for (const each of arrivals)
        if (each.before && after) recordArrival(ledger, each, after, clock.now())
      this.#deps.arrived(arrivals.some(({ mentions }) => mentions.isOutOfSpace))
    })
  }

  #change(change: () => void | Promise<void>): void {
    detach(this.#deps.log, 'update the image ledger', this.#deps.ledger.update(change))
  }
}

function recordArrival(
  { entries }: ImageLedger,
  { before = [], mentions, pulled, deployed }: Arrival,
  after: readonly StoredImage[],
  nowMs: number,
): void {
  const oldTags = new Map(before.map(({ id, tags }) => [id, tags]))
  const parents = new Set(after.map(({ parentId }) => parentId))
  for (const image of after.filter(each => mentions.includes(each))) {
    const { id } = image
    const known = entries.get(id)
    if (!known && oldTags.has(id)) continue
    const isOurs = (tag: string): boolean =>
      !oldTags.get(id)?.includes(tag) || (known?.tags.includes(shortName(tag)) ?? false)
    const tags = image.tags.filter(isOurs).map(shortName)
    // A tagged build needs no hold, because it is the cluster's last copy.
    const needsHold = !deployed && !parents.has(id) && (pulled || tags.length === 0)
    entries.delete(id)
    entries.set(id, {
      tags,
      usedAtMs: nowMs,
      heldUntilMs: needsHold ? nowMs + NEW_IMAGE_HOLD_MS : 0,
      pulled: pulled || (known?.pulled ?? false),
      deployed,
    })
  }
}
