// Finds every state in which a crash can leave a node's files during a data operation, including a
// crash during the recovery, and continues or undoes the operation from each of them. A state is
// recorded after every command, after every change within a script, and within the engine's calls.
// Power loss is not modeled: a state has all earlier changes, whether or not they were flushed.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import type { Test } from 'tap'
import type { EngineVolumes, LocalEngineVolume } from '../../../agent/volumes/engine-volumes.ts'
import { VolumeOrders } from '../../../agent/volumes/orders.ts'
import { orderNode } from '../../../manager/data/volumes/node-orders.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import { v1, type VolumeReport } from '../../../proto/index.ts'
import { wrapTools } from '../../support/wrapped-tools.ts'
import { aNode, type CheckpointNode, leaderOf } from './checkpoint-fixture.ts'
import { sh } from './disks.ts'
import { type Side, twoNodes } from './two-nodes.ts'

/** The content of each file, or null for a directory, and the labels of each volume. */
interface NodeState {
  readonly files: Readonly<Record<string, string | null>>
  readonly labels: Readonly<Record<string, LocalEngineVolume['labels']>>
}

export type Request = () => Promise<unknown>

export interface Operation {
  /** The requests before the commit. */
  readonly steps: readonly Request[]
  readonly undo?: Request
  /** The request after the commit. */
  readonly cleanUp?: Request
  /** What CrashingNode.data() returns in the end. After an undo, it must be what it was before. */
  readonly result: readonly string[]
}

/** A state, and the request that has to be sent again: an index into the steps, or its name. */
interface Crash {
  readonly state: NodeState
  readonly during: number | 'undo' | 'cleanUp'
}

/** The directories that have data: the engine's volumes, and a host path. */
const TRACKED = ['volumes', 'host']
const DATA = /^host\/.|^volumes\/[^/]+(?:$|\/(?:_data|\.skein-seed|\.skein-mark))/
/** A move's listings would multiply the states to no effect, as restored files look changed. */
const LISTING = /^\.skein-(?:listing|copied)/

export class CrashingNode {
  readonly root: string
  /** Another node, which never crashes. */
  readonly peer: Side
  readonly side: Side
  readonly node: CheckpointNode
  /** The tools in scripts leave a copy of the files here, if the directory exists. */
  readonly #copies: string
  /** Includes removed volumes, which a copy of the files may still have. */
  readonly #labels = new Map<string, LocalEngineVolume['labels']>()
  #seen: NodeState[] | undefined

  /** Requires root, because the files are in memory, where flushing costs nothing. */
  static async start(t: Test): Promise<CrashingNode> {
    const base = mkdtempSync(join(tmpdir(), 'skein-crashes-'))
    sh(base, `mount -t tmpfs -o size=256m none ${base}`)
    t.teardown(() => void sh('/', `umount -l ${base}; rmdir ${base}`))
    const node = new CrashingNode(base, await twoNodes(t))
    const copies = node.#copies
    const wrapped = (tool: string): [string, string] => [
      tool,
      `${tool} "$@" || exit; [ ! -d ${copies} ] || exec cp -rl ${node.root} ${copies}/$$`,
    ]
    wrapTools(t, Object.fromEntries(['mv', 'rm', 'rmdir', 'mkdir'].map(wrapped)))
    return node
  }

  private constructor(base: string, [peer, { links, nodeId }]: readonly [Side, Side]) {
    this.root = join(base, 'node')
    this.#copies = join(base, 'copies')
    this.peer = peer
    this.node = aNode(this.root)
    mkdirSync(join(this.root, 'host'))
    const volumes = { ...this.node.side.volumes, ...this.#engineCalls(this.node.side.volumes) }
    this.side = { ...this.node.side, volumes, links, nodeId }
    this.node.agent = new VolumeOrders(this.side)
    this.node.hooks.onCommand = () => this.#record()
  }

  /** Sends a request as the leader does, and returns the node's reports. */
  async send(order: InitOf<typeof v1.VolumeOrder>): Promise<readonly VolumeReport[]> {
    const reports: VolumeReport[] = []
    const request = make(v1.VolumeOrder, { volume: 'db', moveId: 'm', ...order })
    const { signal } = new AbortController()
    await orderNode(leaderOf([this.node]), '0', request, signal, each => reports.push(each))
    return reports
  }

  /** Lists the volumes with their files, seed records and marks, and the files of the host path. */
  data(): readonly string[] {
    return Object.entries(filesIn(this.root))
      .filter(([path]) => DATA.test(path))
      .map(([path, content]) => `${path} ${content ?? ''}`.trim())
      .toSorted()
  }

  #state(root: string = this.root): NodeState {
    const labels: Record<string, LocalEngineVolume['labels']> = {}
    for (const name of readdirSync(join(root, 'volumes')).toSorted())
      labels[name] = this.#labels.get(name) ?? {}
    return { files: filesIn(root), labels }
  }

  /**
   * Checks the operation from its beginning, which is the node's current state.
   * @param others the same operation as other releases run it, which may take over in any state
   */
  async explore(t: Test, operation: Operation, ...others: readonly Operation[]): Promise<void> {
    const expected = { undo: this.data(), cleanUp: operation.result.toSorted() }
    const queue = new Map<string, Crash>()
    const add = (crash: Crash): unknown => queue.getOrInsert(JSON.stringify(crash), crash)
    const attempt = async (release: Operation, { state, during }: Crash): Promise<void> => {
      const request = typeof during === 'number' ? release.steps[during] : release[during]
      for (const each of await this.#statesOf(state, request)) add({ state: each, during })
      if (typeof during === 'number') {
        const next = during + 1 < release.steps.length ? during + 1 : 'cleanUp'
        add({ state: this.#state(), during: next })
      } else t.strictSame(this.data(), expected[during], `the data after ${during}`, { state })
    }
    add({ state: this.#state(), during: 0 })
    for (const crash of queue.values()) {
      if (operation.undo && typeof crash.during === 'number') add({ ...crash, during: 'undo' })
      for (const [index, release] of [operation, ...others].entries())
        await attempt(release, crash).catch((cause: unknown) => {
          throw new Error(`release ${index} failed after ${JSON.stringify(crash)}`, { cause })
        })
    }
    t.comment(`${queue.size} states`)
  }

  /** Runs a request from a state, and returns the states that it passes through. */
  async #statesOf(from: NodeState, request: Request | undefined): Promise<readonly NodeState[]> {
    await this.#restore(from)
    const seen: NodeState[] = []
    this.#seen = seen
    mkdirSync(this.#copies)
    try {
      await request?.()
      this.#record()
    } finally {
      this.#seen = undefined
      rmSync(this.#copies, { recursive: true })
    }
    return seen
  }

  #record(): void {
    if (!this.#seen) return
    for (const name of readdirSync(this.#copies)) {
      const copy = join(this.#copies, name)
      this.#seen.push(this.#state(copy))
      rmSync(copy, { recursive: true })
    }
    this.#seen.push(this.#state())
  }

  async #restore({ files, labels }: NodeState): Promise<void> {
    for (const [name, given] of Object.entries(labels))
      await this.side.volumes.create({ name, labels: given, options: {} })
    for (const name of TRACKED) {
      rmSync(join(this.root, name), { recursive: true })
      mkdirSync(join(this.root, name))
    }
    for (const [path, content] of Object.entries(files))
      if (content === null) mkdirSync(join(this.root, path))
      else writeFileSync(join(this.root, path), content)
  }

  /** Like Docker Engine, deletes a volume's data first, and fails if that directory is missing. */
  #engineCalls(engine: EngineVolumes): Pick<EngineVolumes, 'create' | 'remove'> {
    return {
      create: async volume => {
        const created = await engine.create(volume)
        this.#labels.set(volume.name, volume.labels)
        this.#record()
        return created
      },
      remove: async name => {
        const volume = await engine.inspect(name)
        if (!volume) return true
        rmSync(volume.path, { recursive: true })
        this.#record()
        rmSync(dirname(volume.path), { recursive: true })
        this.#record()
        return true
      },
    }
  }
}

function filesIn(root: string): NodeState['files'] {
  const entries = TRACKED.flatMap(name =>
    readdirSync(join(root, name), { recursive: true, withFileTypes: true }),
  )
  const kept = entries.filter(({ name }) => !LISTING.test(name))
  const files = kept.map((entry): [string, string | null] => {
    const path = join(entry.parentPath, entry.name)
    // A checkpoint's spare file has megabytes of random bytes.
    const content = (): string => (entry.name === '.skein-spare' ? '' : readFileSync(path, 'utf8'))
    return [relative(root, path), entry.isDirectory() ? null : content()]
  })
  return Object.fromEntries(files.toSorted(([a], [b]) => (a < b ? -1 : 1)))
}
