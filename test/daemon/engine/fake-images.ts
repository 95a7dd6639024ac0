// A cluster for image version tests: the real control API, image handler and agent code, with
// in-memory engines and an in-memory registry. An image is identified by its label, such as `v1`.
import { createHash } from 'node:crypto'
import { Readable } from 'node:stream'
import { Registry } from 'prom-client'
import type { Engine } from '../../../agent/executor/docker/engine.ts'
import { Puller } from '../../../agent/executor/docker/pull.ts'
import { TaskImages } from '../../../agent/executor/docker/task-images.ts'
import { AgentMetrics } from '../../../agent/metrics.ts'
import { claimImage } from '../../../daemon/engine/image.ts'
import { ImageRemovals } from '../../../manager/nodes/engines/image-removal.ts'
import { imageHandler } from '../../../manager/nodes/engines/images.ts'
import { make } from '../../../proto/codec.ts'
import { type ImageOrder, type StreamFrame, type StreamRequest, v1 } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { silentLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { RegistryRateLimits } from '../../../services/docker/images/rate-limits.ts'
import { aNode, aTask, bench } from '../../manager/api/fixture.ts'

export const IMAGE = 'r.example/app:1'
const REPOSITORY = 'r.example/app'

const sha = (text: string): string => `sha256:${createHash('sha256').update(text).digest('hex')}`
export const digestOf = (label: string): string => sha(label)

interface Stored {
  readonly label: string
  readonly architecture: string
  /** A health check that was added to the image with this label. */
  readonly check?: string
  readonly checkOptions?: object
  isPulled: boolean
}

class FakeRegistry {
  readonly labels: string[] = []
  /** If set, every registry request fails with this error. Empty while the registry is working. */
  error = ''
  queries = 0
  /** The number of queries and pulls. */
  requests = 0
  architectures = ['amd64', 'arm64']

  /** Returns the label of the image that a tag or digest refers to. */
  find(reference: string): string | undefined {
    this.requests += 1
    if (this.error !== '') throw new StatusError('Internal', this.error)
    const [, digest] = reference.split('@')
    return digest ? this.labels.find(label => digestOf(label) === digest) : this.labels.at(-1)
  }
}

class FakeEngine {
  readonly images: Stored[] = []
  /** Image ids by container id. */
  readonly containers = new Map<string, string>()
  named: Stored | undefined
  namedAtMs = 0
  readonly architecture: string
  readonly #isContainerd: boolean
  readonly #registry: FakeRegistry
  readonly #now: () => number

  constructor(kind: string, registry: FakeRegistry, now: () => number) {
    this.architecture = kind.includes('arm') ? 'arm64' : 'amd64'
    this.#isContainerd = kind.includes('containerd')
    this.#registry = registry
    this.#now = now
  }

  build(label: string, architecture = this.architecture): void {
    this.add({ label, architecture, isPulled: false }, true)
    this.namedAtMs = this.#now()
  }

  pull(reference: string): void {
    const label = this.#registry.find(reference)
    if (!label) throw new StatusError('NotFound', 'manifest unknown')
    this.add({ label, architecture: this.architecture, isPulled: true }, !reference.includes('@'))
  }

  add(image: Stored, isNamed: boolean): string {
    const stored = this.images.find(each => this.idOf(each) === this.idOf(image)) ?? image
    if (stored === image) this.images.push(image)
    stored.isPulled ||= image.isPulled
    if (isNamed) [this.named, this.namedAtMs] = [stored, this.#isContainerd ? this.#now() : 0]
    return this.idOf(stored)
  }

  idOf({ label, architecture, check = '' }: Stored): string {
    return this.#isContainerd ? digestOf(label + check) : sha(`${label}${check} ${architecture}`)
  }

  find(reference: string): Stored | undefined {
    if (reference === IMAGE) return this.named
    const [, digest] = reference.split('@')
    return this.images.find(image =>
      digest ? image.isPulled && digestOf(image.label) === digest : this.idOf(image) === reference,
    )
  }

  /** Returns the response body for a GET request, or undefined for 404. */
  get(path: string): unknown {
    const [, kind, name] = /^\/(\w+)\/(?:(.*)\/)?json$/.exec(decodeURIComponent(path)) ?? []
    if (name === undefined) return this.images.map(each => ({ Id: this.idOf(each), Created: 0 }))
    if (kind === 'containers') return { Image: this.containers.get(name) }
    if (kind === 'distribution') {
      this.#registry.queries += 1
      const label = this.#registry.find(name)
      const Platforms = [...this.#registry.architectures, 'unknown'].map(architecture => ({
        os: 'linux',
        architecture,
      }))
      return label && { Descriptor: { digest: digestOf(label) }, Platforms }
    }
    const image = this.find(name)
    if (!image) return undefined
    const hasDigest = image.isPulled || this.#isContainerd
    return {
      Id: this.idOf(image),
      Os: 'linux',
      Architecture: image.architecture,
      RepoDigests: hasDigest
        ? [`${REPOSITORY}@${digestOf(image.label + (image.check ?? ''))}`]
        : [],
      Config: image.check ? { Healthcheck: { Test: [image.check], ...image.checkOptions } } : {},
      RootFS: { Layers: [image.label] },
      Metadata: { LastTagTime: new Date(image === this.named ? this.namedAtMs : 0).toISOString() },
    }
  }

  /**
   * Returns the response frame for a manager's request. An exported image is represented by its
   * description.
   */
  respond(path: string): StreamFrame {
    const frame = (httpStatus: number, body: unknown): StreamFrame =>
      make(v1.StreamFrame, { httpStatus, data: Buffer.from(JSON.stringify(body)), end: true })
    const saved = /^\/images\/(.*)\/get(?:\?|$)/.exec(path)?.[1]
    if (saved) return frame(200, { image: this.find(saved), isNamed: saved === IMAGE })
    try {
      const body = this.get(path)
      return frame(body ? 200 : 404, body ?? {})
    } catch (error) {
      return frame(500, { message: (error as Error).message })
    }
  }
}

/**
 * @param kinds engine kinds by node ID, starting with the leader m1. A kind may contain `arm`,
 * `containerd` and `qemu`.
 */
export async function imageCluster<Id extends string>(kinds: Readonly<Record<Id, string>>) {
  const registry = new FakeRegistry()
  let ticks = 0
  const now = (): number => clock.now() + ++ticks
  const entries = Object.entries<string>(kinds)
  const engines = Object.fromEntries(
    entries.map(([id, kind]) => [id, new FakeEngine(kind, registry, now)]),
  ) as Record<Id, FakeEngine>
  const openStream = async (nodeId: string, request: StreamRequest) => {
    const [manager, node] = duplexPair<StreamFrame, StreamFrame>()
    if (request.kind === 'engine') node.send(engines[nodeId as Id].respond(request.engine.path))
    return manager
  }
  const limits = new Map<string, RegistryRateLimits>()
  const limitsOf = (nodeId: string): RegistryRateLimits => {
    const own = limits.get(nodeId) ?? new RegistryRateLimits({ clock, random })
    limits.set(nodeId, own)
    return own
  }
  const rateLimits: Pick<RegistryRateLimits, 'lookUp'> = {
    lookUp: (...args) => limitsOf('m1').lookUp(...args),
  }
  const { control, store, clock, newId } = await bench({
    openStream,
    rateLimits: rateLimits as RegistryRateLimits,
  })
  await store.update(tx => {
    tx.update('cluster', { ...tx.resolve('cluster', 'c1'), logFormat: LOG_FORMAT })
    for (const [id, kind] of entries) {
      const storageDriver = kind.includes('containerd') ? 'overlayfs' : 'overlay2'
      const platform = { os: 'linux', architecture: engines[id as Id].architecture }
      const emulation = { architectures: kind.includes('qemu') ? ['arm64'] : [] }
      const description = make(v1.NodeDescription, {
        platform,
        emulation,
        engine: { storageDriver },
      })
      if (id === 'm1') tx.update('node', { ...tx.resolve('node', id), description })
      else tx.create('node', { ...aNode(id), description })
    }
  })
  const random = seededRandom(1)
  const deps = { store, clock, random, openStream }
  const removals = new ImageRemovals({
    ...deps,
    nodeId: () => 'm1',
    current: async () => undefined,
  })
  const handler = imageHandler({ ...deps, registry: new Registry(), removals })
  const openFrom = (nodeId: Id) => {
    const [near, far] = duplexPair<StreamFrame, StreamFrame>()
    handler(far, { nodeId, role: 'worker', address: '' })
    return near
  }
  const metrics = new AgentMetrics(new Registry())

  const agentOf = (nodeId: Id): TaskImages => {
    const fake = engines[nodeId]
    const open = () => openFrom(nodeId)
    const rateLimits = limitsOf(nodeId)
    const bringImage = (order: ImageOrder): Promise<string> =>
      new Promise((resolve, reject) => {
        const frames = open()
        frames.onEnd(reject)
        frames.onMessage(({ data }) => {
          const { image, isNamed } = JSON.parse(Buffer.from(data).toString())
          const id = fake.add({ ...image, isPulled: false }, isNamed)
          resolve(isNamed ? '' : id)
          frames.end()
        })
        frames.send(make(v1.StreamFrame, { image: order }))
      })
    const get = async ({ path }: { path: string }) => fake.get(path)
    const stream = async ({ query }: { query: { fromImage: string } }) => {
      fake.pull(query.fromImage)
      return Readable.from([])
    }
    const engine = { call: get, find: get, stream } as unknown as Engine
    const puller = new Puller({ engine, clock, log: silentLog, metrics, bringImage, rateLimits })
    return new TaskImages({
      puller,
      metrics,
      claimImage: claim => claimImage({ clock, open }, claim),
    })
  }

  const service = (name = 'web') => store.view(tx => tx.resolve('service', name))
  /**
   * Starts a service's task on a node.
   * @param label if set, runs this image directly without the agent, as an earlier release did
   * @returns the label of the task's image
   */
  const start = async (nodeId: Id, name = 'web', label?: string): Promise<string> => {
    const { id: serviceId, spec } = service(name)
    const task = aTask(newId(), {
      nodeId,
      serviceId,
      createdOrder: ++ticks,
      spec: spec?.task ?? null,
    })
    await store.update(tx => tx.create('task', task))
    const engine = engines[nodeId]
    const container = task.spec?.container ?? make(v1.ContainerSpec, {})
    const { reference } = label
      ? { reference: `${REPOSITORY}@${digestOf(label)}` }
      : await agentOf(nodeId).provide(task.id, container, new AbortController().signal)
    const image = engine.find(reference)
    if (!image) throw new Error(`${nodeId} has no image ${reference}`)
    engine.containers.set(task.id, engine.idOf(image))
    const status = make(v1.TaskStatus, { ...task.status, container: { containerId: task.id } })
    await store.update(tx => tx.update('task', { ...tx.resolve('task', task.id), status }))
    if (image.check) return image.check
    return image.architecture === 'arm64' ? `${image.label}/arm` : image.label
  }
  return { deps, agentOf, control, store, clock, registry, engines, service, start, open: openFrom }
}
