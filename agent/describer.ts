// The node's description has two sources: the host and the engine. Each source is read by a
// separate loop, so a slow or unavailable engine never delays the reporting of the host's name and
// addresses.
import { equal } from '../runtime/equal.ts'
import { make } from '../proto/codec.ts'
import { type NodeDescription, v1 } from '../proto/index.ts'
import { withTimeout } from '../runtime/deadline.ts'
import { messageOf } from '../runtime/errors.ts'
import { Loop, type LoopContext } from '../runtime/loop.ts'
import type { HostDescription } from '../services/node/host-description.ts'
import type { NodeProxy } from './proxy/types.ts'
import type { Executor } from './executor/types.ts'

/** Interval between refreshes of the node's description. */
const DESCRIBE_MS = 20_000
/**
 * Timeout for building the first node description, so that the node still reports its tasks if its
 * engine hangs.
 */
const FIRST_MS = 5_000

/** The parts of the node's description that the agent itself determines. */
type AgentDescription = Pick<
  NodeDescription,
  | 'encryptionSteps'
  | 'leaseReleased'
  | 'leaseSuspended'
  | 'networkProblems'
  | 'newerContainers'
  | 'settledRestoreMs'
  | 'problems'
  | 'unreachablePeers'
  | 'volumeLeaseIds'
>

export interface DescriberDeps extends LoopContext {
  readonly executor: Pick<Executor, 'describe'>
  readonly proxy?: Pick<NodeProxy, 'condition'> | undefined
  host(): Promise<Partial<HostDescription>>
  /** Called whenever the description changes. */
  changed(description: NodeDescription): void
}

interface Source {
  readonly name: string
  readonly read: () => Promise<void>
  readonly loop: Loop
}

/** Keeps the node's description up to date. */
export class Describer {
  readonly #deps: DescriberDeps
  readonly #sources: readonly Source[]
  #engine: NodeDescription = make(v1.NodeDescription, {})
  #host: Partial<HostDescription> = {}
  #own: AgentDescription = {
    encryptionSteps: {},
    networkProblems: [],
    problems: [],
    volumeLeaseIds: [],
    unreachablePeers: [],
  }
  #description = this.#engine

  constructor(deps: DescriberDeps) {
    this.#deps = deps
    const source = (name: string, load: () => Promise<unknown>): Source => {
      const read = (): Promise<void> => load().then(() => this.#update())
      const loop = new Loop({ ...deps, name: `describe ${name}`, pass: read, tickMs: DESCRIBE_MS })
      return { name, read, loop }
    }
    this.#sources = [
      source('host', async () => (this.#host = await deps.host())),
      source('engine', async () => (this.#engine = await deps.executor.describe())),
    ]
  }

  /** The current description. The same object is returned until the description changes. */
  get description(): NodeDescription {
    return this.#description
  }

  /**
   * Reads the host and engine information, waiting at most FIRST_MS. A source that fails is retried
   * in the background.
   */
  async start(): Promise<void> {
    const { clock, log } = this.#deps
    await Promise.all(
      this.#sources.map(async ({ name, read, loop }) => {
        try {
          await withTimeout(clock, FIRST_MS, `reading ${name} information`, read())
          loop.triggerOnTick(DESCRIBE_MS)
        } catch (error) {
          log.error(`failed to read ${name} information`, { error: messageOf(error) })
          loop.trigger()
        }
      }),
    )
  }

  /** Schedules a refresh of the host and engine information. */
  refresh(): void {
    for (const { loop } of this.#sources) loop.trigger()
  }

  set(fields: Partial<AgentDescription>): void {
    this.#own = { ...this.#own, ...fields }
    this.#update()
  }

  /** Reads the proxy's condition again. */
  proxyChanged(): void {
    this.#update()
  }

  async stop(): Promise<void> {
    await Promise.all(this.#sources.map(({ loop }) => loop.stop()))
  }

  #update(): void {
    const proxy = this.#deps.proxy?.condition() ?? null
    const description = { ...this.#engine, ...this.#host, ...this.#own, proxy }
    if (equal(description, this.#description)) return
    this.#description = description
    this.#deps.changed(description)
  }
}
