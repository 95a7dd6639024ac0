// Writes to the shop's volumes, and checks what checkpoints and rollbacks do to them:
// - A READY checkpoint has the contents that all volumes had at one instant.
// - While any container runs, every volume has its latest write, unless a stored rollback has
//   replaced all of them. The set-aside data then has those writes.
// - Only the checkpoint's own release runs on restored data, until the user deploys again.
// - A running daemon leaves no container paused, and only a rollback holds a volume.
// - A rollback that does not advance says what it is waiting for.
import type { StoreChange } from '../../../manager/state/store/types.ts'
import { type Checkpoint, NodeState, type Stack, type Task, v1 } from '../../../proto/index.ts'
import type { World } from '../cluster.ts'
import { serviceOf } from '../episode.ts'
import type { Host } from '../host.ts'
import { describeReplica, Durations, runningReplicas } from '../promises/observer.ts'
import { releaseOf } from '../releases/site.ts'
import { STACK, VOLUMES } from './shop.ts'
import type { Contents } from './storage.ts'

const { Cause, State } = v1.Checkpoint
const WRITE_MS = 25
/** The nodes wait for each other for 10 s. */
const PAUSE_LIMIT_SECONDS = 15
const SILENCE_LIMIT_SECONDS = 30

/** The contents of all volumes, in the order of VOLUMES. */
type Snapshot = readonly (Contents | undefined)[]

export class CheckpointChecker {
  readonly stats = { writes: 0, checkpoints: 0, rollbacks: 0, 'abandoned rollbacks': 0 }
  stack: Stack | undefined
  readonly #world: World
  readonly #durations = new Durations()
  #latest: Snapshot = VOLUMES.map(() => ({ write: 0, records: 0 }))
  readonly #instants = new Set([keyOf(this.#latest)])
  readonly #taken = new Map<string, { readonly data: Snapshot; readonly release: string }>()
  /** The release that was deployed before the current transaction. */
  #release = ''
  #restoredRelease: string | undefined
  /** Tasks without data on a DOWN node, for which a rollback does not wait. */
  readonly #lost = new Set<string>()

  constructor(world: World) {
    this.#world = world
    for (const [at, { name, nodeId }] of VOLUMES.entries())
      this.#host(nodeId).storage.write(name, this.#latest[at])
    world.observers.push(this)
    this.#every(WRITE_MS, () => this.#write())
    this.#every(1_000, () => this.#sample())
  }

  /** Called before the user deploys another release. */
  deploying(): void {
    this.#restoredRelease = undefined
  }

  changed(change: StoreChange): void {
    if (change.kind !== 'stack' || !change.after) return
    const before = this.stack?.checkpoints ?? []
    this.stack = change.after
    for (const checkpoint of change.after.checkpoints) {
      const earlier = before.find(({ id }) => id === checkpoint.id)
      if (earlier?.restore && !checkpoint.restore) this.stats['abandoned rollbacks'] += 1
      if (checkpoint.state !== State.READY || this.#taken.has(checkpoint.id)) continue
      if (checkpoint.cause === Cause.SET_ASIDE) this.#restored(checkpoint)
      else this.#ready(checkpoint)
    }
  }

  committed(): void {
    const { invariants } = this.#world
    this.#release = serviceOf(this.#world, `${STACK}_db`)?.spec?.task?.container?.env[0] ?? ''
    const isRestoring = this.stack?.checkpoints.some(({ restore }) => restore)
    const held = invariants.volumes.all().find(({ restoringStack }) => restoringStack)
    if (held && !isRestoring) this.#fail(`volume ${held.spec?.annotations?.name} is still held`)
    for (const task of isRestoring ? invariants.tasks.values() : [])
      if (!hasData(task) && invariants.nodes.get(task.nodeId)?.status?.state === NodeState.DOWN)
        this.#lost.add(task.id)
  }

  /** Describes a volume that nothing refers to, or a record whose volume is missing. */
  leak(): string | undefined {
    const data = this.stack?.checkpoints.flatMap(checkpoint => checkpoint.data) ?? []
    const known = new Set([...VOLUMES.map(({ name }) => name), ...data.map(({ copy }) => copy)])
    const { hosts, invariants } = this.#world
    const present = hosts.flatMap(({ storage }) => [...storage.volumes.keys()])
    const recorded = invariants.volumes.all().map(({ spec }) => spec?.annotations?.name ?? '')
    const unknown = [...present, ...recorded].find(name => !known.has(name))
    return unknown && `volume ${unknown} belongs to no checkpoint`
  }

  #ready(checkpoint: Checkpoint): void {
    const data = this.#copiesOf(checkpoint)
    this.stats.checkpoints += 1
    this.#taken.set(checkpoint.id, { data, release: this.#release })
    if (!this.#instants.has(keyOf(data)))
      this.#fail(`checkpoint ${checkpoint.id} does not show one instant: ${describe(data)}`)
  }

  #restored(setAside: Checkpoint): void {
    const aside = this.#copiesOf(setAside)
    const restored = this.#taken.get(setAside.replacedBy)
    this.stats.rollbacks += 1
    this.#taken.set(setAside.id, { data: aside, release: this.#release })
    this.#expect('the set-aside data', aside, this.#latest)
    this.#restoredRelease = restored?.release
    this.#latest = restored?.data ?? []
    this.#instants.add(keyOf(this.#latest))
    this.#expect('the restored data', this.#live(), this.#latest)
  }

  /** As with a file and its row, a record is written only after that of the previous volume. */
  #write(): void {
    const replicas = runningReplicas(this.#world)
    for (const replica of replicas) {
      const { task } = replica
      if (this.#lost.has(task.id)) continue
      this.#expect(`the data under ${describeReplica(replica)}`, this.#live(), this.#latest)
      if (releaseOf(task) !== (this.#restoredRelease ?? releaseOf(task)))
        this.#fail(
          `${describeReplica(replica)} runs ${releaseOf(task)} on the restored data of ${this.#restoredRelease}`,
        )
    }
    for (const [at, { name, nodeId }] of VOLUMES.entries()) {
      const { storage } = this.#host(nodeId)
      const [writer, second] = storage.users(name)
      if (second) this.#fail(`volume ${name} is written by ${writer?.name} and ${second.name}`)
      const records = this.#latest[at]?.records ?? 0
      const available = at === 0 ? records + 1 : (this.#latest[at - 1]?.records ?? 0)
      if (writer?.state !== 'running' || available === records) continue
      const contents = { write: ++this.stats.writes, records: available }
      storage.write(name, contents)
      this.#latest = this.#latest.with(at, contents)
      this.#instants.add(keyOf(this.#latest))
    }
  }

  #sample(): void {
    const world = this.#world
    this.#durations.advance()
    for (const { id, daemon, engine, storage } of world.hosts)
      for (const { name } of daemon && engine.isResponsive ? storage.paused() : [])
        this.#limit(`container ${name} on ${id} stays paused`, PAUSE_LIMIT_SECONDS)
    for (const checkpoint of this.stack?.checkpoints ?? []) {
      const { id, restore } = checkpoint
      const taken = this.#taken.get(id)
      if (taken && !restore)
        this.#expect(`checkpoint ${id}`, this.#copiesOf(checkpoint), taken.data)
      if (restore?.problem === '' && world.leader())
        this.#limit(`phase ${restore.phase} of ${id} waits without a reason`, SILENCE_LIMIT_SECONDS)
    }
  }

  #limit(condition: string, seconds: number): void {
    if (this.#durations.observe(condition) >= seconds) this.#fail(condition)
  }

  #expect(what: string, found: Snapshot, expected: Snapshot): void {
    if (found.some((contents, at) => contents !== expected[at]))
      this.#fail(`${what} has ${describe(found)} instead of ${describe(expected)}`)
  }

  #live(): Snapshot {
    return VOLUMES.map(({ name, nodeId }) => this.#host(nodeId).storage.read(name))
  }

  #copiesOf({ data }: Checkpoint): Snapshot {
    return VOLUMES.map(({ name, nodeId }) =>
      this.#host(nodeId).storage.read(data.find(({ volume }) => volume === name)?.copy ?? ''),
    )
  }

  #host(nodeId: string): Host {
    return this.#world.hosts.find(({ id }) => id === nodeId) as Host
  }

  #every(ms: number, act: () => void): void {
    this.#world.timeline.after(ms, () => {
      act()
      this.#every(ms, act)
    })
  }

  #fail(evidence: string): void {
    this.#world.fail(`broken promise "data is kept": ${evidence}`)
  }
}

const hasData = ({ spec }: Task): boolean => Boolean(spec?.container?.mounts.length)
const keyOf = (data: Snapshot): string => data.map(contents => contents?.write).join()
const describe = (data: Snapshot): string =>
  `records ${data.map(contents => contents?.records ?? 'none').join('/')}`
