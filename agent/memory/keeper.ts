// Keeps the OOM scores of the node's containers up to date, and reports shortages and kills.
// @see docs/design/memory.md
import { posix } from 'node:path'
import type { MemoryCondition, MemoryUser, Task } from '../../proto/index.ts'
import { equal } from '../../runtime/equal.ts'
import { Loop, type LoopContext } from '../../runtime/loop.ts'
import { OOM_SCORE_MAX } from '../../runtime/oom-killer.ts'
import { LOOP_FROM } from '../../services/task/crash.ts'
import { isSystemPath } from '../../services/data/host-path.ts'
import { isStandalone, isTerminal, observedState, taskName } from '../../services/task/task.ts'
import type { ContainerInspectData } from '../executor/docker/adapter.ts'
import { containerMeter, hostMemory, type Meter, memoryCgroupDir } from '../usage/meters.ts'
import { SAMPLE_MS } from '../usage/time-series.ts'
import { KillLog, type KillLogDeps, type OomCause, type OomKill, REPORT_MS } from './kill-log.ts'
import { Headroom, type ServiceMemory } from './headroom.ts'
import { oomScores, reservedBytes } from './scores.ts'

const DEBOUNCE_MS = 50
/** A kill explains an exit that follows within this time. */
const EXIT_AFTER_KILL_MS = 30_000
/** A service that used this share of the node beyond its reservations helped cause the shortage. */
const CULPRIT_SHARE = 0.1
/** Containers are sampled only while this share of the node is in use, to save CPU time. */
const SAMPLED_SHARE = 0.5
/** Samples and other kills this close to a kill describe the same shortage. */
const SAME_SHORTAGE_MS = 1.5 * SAMPLE_MS
/** With less available for LOW_MS, a host spends its time rereading its programs from disk. */
const LOW_SHARE = 0.03
const LOW_MAX_BYTES = 256 * 2 ** 20
const LOW_MS = 15_000
const LISTED_USERS = 3

export interface MemoryKeeperDeps extends LoopContext, KillLogDeps {
  readonly tasks: () => readonly Task[]
  /** Called when `condition` has changed. */
  readonly changed: () => void
}

interface KnownContainer {
  readonly task: Task
  inspect: {
    readonly Id: string
    readonly pid: number
    /** The score that the container was created with. */
    readonly score: number
    readonly hasLimit: boolean
    readonly hasOwnParent: boolean
    readonly hasData: boolean
  }
  /** The directory of the memory cgroup, while the container runs and is visible. */
  dir: string | undefined
  meter?: Meter | undefined
  /** The last known use. It outlives the cgroup, which is removed when the container exits. */
  sample: { readonly bytes: number; readonly atMs: number } | undefined
  /** The processes that were given `score`. `isSettled` if the last pass found no new one. */
  ranked?: {
    readonly score: number
    readonly pids: ReadonlySet<string>
    readonly isSettled: boolean
  }
}

export class MemoryKeeper {
  readonly #deps: MemoryKeeperDeps
  readonly #kills: KillLog
  readonly #headroom: Headroom
  readonly #loop: Loop
  readonly #containers = new Map<string, KnownContainer>()
  /** The cgroup in which the engine creates containers. Its limit, if any, bounds the node. */
  #parentDir: string | undefined
  #lowSinceMs: number | undefined
  #shortage: Pick<MemoryCondition, 'shortageAtMs' | 'users'> | undefined
  #condition: MemoryCondition | null = null

  constructor(deps: MemoryKeeperDeps) {
    this.#deps = deps
    this.#kills = new KillLog(deps)
    this.#headroom = new Headroom(deps.clock, task => this.#memoryOf(task))
    const pass = async (): Promise<void> => this.#pass()
    this.#loop = new Loop({
      ...deps,
      name: 'watch memory',
      pass,
      debounceMs: DEBOUNCE_MS,
      tickMs: SAMPLE_MS,
    })
    this.#loop.triggerOnTick(SAMPLE_MS)
  }

  /** Null unless memory ran out within REPORT_MS. */
  get condition(): MemoryCondition | null {
    return this.#condition
  }

  async stop(): Promise<void> {
    await this.#loop.stop()
    this.#deps.killer.close()
  }

  /** Returns the score to create the task's container with. It is 0 if the spec's is negative. */
  scoreOf(taskId: string): number {
    return this.#scores(this.#deps.tasks()).get(taskId) ?? 0
  }

  /** Call this with every inspection of a task's container. */
  observed(task: Task, { Id, State, HostConfig, Mounts }: ContainerInspectData): void {
    const inspect = {
      Id,
      pid: State.Pid,
      score: HostConfig.OomScoreAdj ?? 0,
      hasLimit: Boolean(HostConfig.Memory),
      hasOwnParent: Boolean(HostConfig.CgroupParent),
      hasData: (Mounts ?? []).some(
        ({ Type, Source, RW }) =>
          RW && (Type === 'volume' || (Type === 'bind' && !isSystemPath(Source ?? ''))),
      ),
    }
    const known = this.#containers.get(task.id)
    if (known?.inspect.pid === State.Pid) {
      known.inspect = inspect
      return
    }
    const dir = State.Pid > 0 ? memoryCgroupDir(this.#deps.files, State.Pid, Id) : undefined
    if (dir && !inspect.hasOwnParent) this.#parentDir = posix.dirname(dir)
    this.#containers.set(task.id, { task, inspect, dir, sample: known?.sample })
    this.#headroom.observed(task, State.Pid > 0)
    this.#loop.trigger()
  }

  /** The engine's events stand in for a kernel log that is not readable. */
  engineReportedKill(taskId: string): void {
    this.#loop.trigger()
    this.#kills.read()
    const { Id: cgroup, hasLimit, hasOwnParent } = this.#containers.get(taskId)?.inspect ?? {}
    if (this.#kills.isReadable || !cgroup) return
    const isGuess = Boolean(hasLimit || hasOwnParent)
    const limitedCgroup = isGuess ? cgroup : ''
    this.#kills.add({
      atMs: this.#deps.clock.now(),
      cgroup,
      limitedCgroup,
      isGuess,
      command: '',
      pid: 0,
    })
  }

  /**
   * Explains the exit of an observed container. Returns `unrelated` if its last kill was long
   * before, and undefined if no kill is known.
   */
  causeOfExit(taskId: string, exitedAtMs: number): OomCause | 'unrelated' | undefined {
    const container = this.#containers.get(taskId)
    const kill = container && this.#kills.read().findLast(each => isIn(each, container))
    if (!container || !kill) return undefined
    if (exitedAtMs - kill.atMs > EXIT_AFTER_KILL_MS) return 'unrelated'
    if (kill.isGuess) return 'unknown'
    if (!isShortage(kill, container)) return 'limit'
    const { task } = container
    const marginBytes = CULPRIT_SHARE * this.#nodeBytes()
    const roomBytes = this.#roomAt(kill, container)
    if (this.#headroom.wasTaken(task, roomBytes, marginBytes + reservedBytes(task)))
      return 'neighbours'
    // Samples can miss fast growth, so a small size excuses only the first kills.
    const seemsSmall = kill.bytes !== undefined && this.#excessBytes(task, kill) <= marginBytes
    return seemsSmall && task.crashCount < LOOP_FROM ? 'neighbours' : 'node'
  }

  /** Returns the memory that everything else left to the victim's service, at the kill. */
  #roomAt(kill: OomKill, { task, sample }: KnownContainer): number {
    const kills = this.#kills.read()
    const own = this.#containersOf(task)
    const leftBytes = kills
      .slice(kills.indexOf(kill) + 1)
      .filter(each => isNear(each, kill))
      .filter(each => !own.some(container => isIn(each, container)))
      .reduce((left, { bytes = 0 }) => left - bytes, this.#memoryOf(task).roomBytes)
    // Others may already have taken what the victim freed.
    return Math.max(leftBytes, kill.bytes ?? 0, sample && isNear(sample, kill) ? sample.bytes : 0)
  }

  #memoryOf(task: Task): ServiceMemory {
    const sum = (containers: readonly KnownContainer[]): number =>
      containers.reduce((bytes, each) => bytes + this.#usedBytes(each), 0)
    const [host, nodeBytes] = [hostMemory(this.#deps.files), this.#nodeBytes()]
    const freeBytes = Math.min(
      host.totalBytes - host.usedBytes,
      nodeBytes < host.totalBytes ? nodeBytes - sum([...this.#containers.values()]) : Infinity,
    )
    const usedBytes = sum(this.#containersOf(task))
    return { usedBytes, roomBytes: usedBytes + freeBytes }
  }

  /** Returns the containers of the task's service, or only its own if it has no service. */
  #containersOf({ id, serviceId }: Task): readonly KnownContainer[] {
    return [...this.#containers.values()].filter(({ task }) =>
      serviceId ? task.serviceId === serviceId : task.id === id,
    )
  }

  /** Returns what the victim's service used on this node beyond its reservations, at the kill. */
  #excessBytes(victim: Task, kill: OomKill): number {
    const kills = this.#kills.read().filter(each => isNear(each, kill))
    let excessBytes = 0
    for (const container of this.#containersOf(victim)) {
      const { task, sample } = container
      const freedBytes = kills
        .filter(each => isIn(each, container))
        .reduce((sum, { bytes = 0 }) => sum + bytes, 0)
      const sampledBytes = sample && isNear(sample, kill) ? sample.bytes : 0
      const bytes = Math.max(sampledBytes, this.#usedBytes(container) + freedBytes)
      excessBytes += Math.max(0, bytes - reservedBytes(task))
    }
    return excessBytes
  }

  #usedBytes(container: KnownContainer): number {
    const { pid, Id } = container.inspect
    if (container.dir) container.meter ??= containerMeter(this.#deps.files, pid, Id)
    return container.meter?.()?.residentBytes || 0
  }

  #sample(kills: readonly OomKill[]): void {
    const { clock, files } = this.#deps
    if (hostMemory(files).usedBytes < SAMPLED_SHARE * this.#nodeBytes()) return
    const atMs = clock.now()
    // Right after a kill, the samples from before it are still needed.
    if (kills.some(kill => atMs - kill.atMs < SAMPLE_MS)) return
    for (const container of this.#containers.values()) {
      const bytes = this.#usedBytes(container)
      if (bytes > 0) container.sample = { bytes, atMs }
    }
  }

  #pass(): void {
    const { clock, tasks, changed } = this.#deps
    const kills = this.#kills.read().filter(({ atMs }) => clock.now() - atMs < REPORT_MS)
    const assigned = tasks()
    const ids = new Set(assigned.map(({ id }) => id))
    const scores = this.#scores(assigned)
    for (const [id, container] of this.#containers) {
      const score = scores.get(id)
      if (score !== undefined) this.#rank(container, score)
      if (!ids.has(id) && !kills.some(kill => isIn(kill, container))) this.#containers.delete(id)
    }
    this.#sample(kills)
    this.#headroom.update([...this.#containers.values()].map(({ task }) => task))
    const condition = this.#conditionOf(kills)
    if (equal(condition, this.#condition)) return
    this.#condition = condition
    changed()
  }

  /**
   * A task's own positive score is added to its rank. In place of the rank, it could be lower than
   * the scores of other stacks. A negative score requires the `host` permission, and is kept.
   */
  #scores(tasks: readonly Task[]): ReadonlyMap<string, number> {
    const live = tasks.filter(task =>
      isStandalone(task)
        ? this.#containers.get(task.id)?.inspect.pid
        : !isTerminal(observedState(task)),
    )
    const mountsData = (task: Task): boolean =>
      isStandalone(task) && this.#containers.get(task.id)?.inspect.hasData === true
    const scores = new Map(oomScores(live, this.#nodeBytes(), mountsData))
    for (const task of live) {
      const own = isStandalone(task)
        ? this.#containers.get(task.id)?.inspect.score
        : task.spec?.container?.oomScoreAdj
      if (own && own < 0) scores.delete(task.id)
      else if (own) scores.set(task.id, Math.min(OOM_SCORE_MAX, own + (scores.get(task.id) ?? 0)))
    }
    return scores
  }

  /**
   * The engine cannot change a container's score, and gives the original one to each `exec`. So
   * this keeps looking for new processes in a container whose score has changed.
   */
  #rank(container: KnownContainer, score: number): void {
    const { files, killer } = this.#deps
    const { dir, ranked, inspect } = container
    if (!dir) return
    // An earlier agent may have changed the score, so the engine's value alone proves nothing.
    if (ranked?.score === score && score === inspect.score && ranked.isSettled) return
    const pids = (files.read(`${dir}/cgroup.procs`) ?? '').match(/^\d+(?=\n)/gm) ?? []
    const added = pids.filter(pid => ranked?.score !== score || !ranked.pids.has(pid))
    for (const pid of added) killer.setScore(Number(pid), score)
    container.ranked = { score, pids: new Set(pids), isSettled: added.length === 0 }
  }

  #conditionOf(kills: readonly OomKill[]): MemoryCondition | null {
    const nowMs = this.#deps.clock.now()
    const containers = [...this.#containers.values()]
    const ofNode = kills.filter(kill =>
      isShortage(
        kill,
        containers.find(each => isIn(kill, each)),
      ),
    )
    const reportedAtMs = this.#shortage?.shortageAtMs ?? -Infinity
    const added = ofNode.filter(({ atMs }) => atMs > reportedAtMs)
    // Every change is a write to the cluster's state, so a lasting shortage is renewed rarely.
    const isLow = this.#isLow() && nowMs - reportedAtMs > REPORT_MS / 2
    if (added.length > 0 || isLow) {
      const shortageAtMs = added.at(-1)?.atMs ?? nowMs
      const victims = ofNode.filter(({ atMs }) => shortageAtMs - atMs <= SAMPLE_MS)
      this.#shortage = { shortageAtMs, users: this.#largestUsers(victims) }
    } else if (nowMs - reportedAtMs >= REPORT_MS) this.#shortage = undefined
    const tasks = containers.flatMap(container => {
      const own = kills.filter(kill => isIn(kill, container))
      const last = own.at(-1)
      if (!last || container.inspect.pid === 0) return []
      return {
        taskId: container.task.id,
        kills: own.length,
        atMs: last.atMs,
        atLimit: !isShortage(last, container),
        ...(last.isGuess && { causeUnknown: true }),
      }
    })
    if (!this.#shortage && tasks.length === 0) return null
    return { shortageAtMs: 0, users: [], ...this.#shortage, kills: ofNode.length, tasks }
  }

  #isLow(): boolean {
    const { clock, files } = this.#deps
    const { totalBytes, usedBytes, freeSwapBytes } = hostMemory(files)
    const leftBytes = totalBytes - usedBytes + freeSwapBytes
    const isLow = leftBytes < Math.min(LOW_SHARE * totalBytes, LOW_MAX_BYTES)
    this.#lowSinceMs = isLow ? (this.#lowSinceMs ?? clock.monotonic()) : undefined
    const dueInMs = (this.#lowSinceMs ?? Infinity) + LOW_MS - clock.monotonic()
    if (dueInMs > 0) this.#loop.triggerIn(dueInMs)
    return dueInMs <= 0
  }

  /** Adds what the victims used to what is in use now. */
  #largestUsers(victims: readonly OomKill[]): readonly MemoryUser[] {
    const { files } = this.#deps
    const containers = [...this.#containers.values()]
    const { totalBytes, usedBytes } = hostMemory(files)
    let otherBytes = usedBytes
    const users = containers.map(container => {
      const victim = victims.findLast(kill => isIn(kill, container))
      const isExiting = victim && this.#kills.isExiting(victim)
      const [ownBytes, victimBytes] = [this.#usedBytes(container), victim?.bytes ?? 0]
      otherBytes -= ownBytes
      const bytes = isExiting ? Math.max(ownBytes, victimBytes) : ownBytes + victimBytes
      return { name: taskName(container.task), bytes }
    })
    for (const kill of victims)
      if (!containers.some(each => isIn(kill, each)))
        users.push({ name: `process ${kill.command}`, bytes: kill.bytes ?? 0 })
    if (this.#nodeBytes() === totalBytes)
      users.push({ name: 'the rest of the host', bytes: otherBytes })
    return users
      .filter(({ bytes }) => bytes > 0)
      .sort((a, b) => b.bytes - a.bytes)
      .filter((user, at, all) => all.findIndex(({ name }) => name === user.name) === at)
      .slice(0, LISTED_USERS)
  }

  #nodeBytes(): number {
    const { files } = this.#deps
    const dir = this.#parentDir
    const limit =
      dir && (files.read(`${dir}/memory.max`) ?? files.read(`${dir}/memory.limit_in_bytes`))
    return Math.min(hostMemory(files).totalBytes || Infinity, Number(limit) || Infinity)
  }
}

function isNear({ atMs }: { readonly atMs: number }, kill: OomKill): boolean {
  return Math.abs(atMs - kill.atMs) <= SAME_SHORTAGE_MS
}

function isIn({ cgroup }: OomKill, { inspect }: KnownContainer): boolean {
  return cgroup.includes(inspect.Id)
}

/** Whether the host ran out of memory, or a cgroup that contains all of its containers did. */
function isShortage({ limitedCgroup }: OomKill, victim: KnownContainer | undefined): boolean {
  if (limitedCgroup === '') return true
  return !!victim && !victim.inspect.hasOwnParent && !limitedCgroup.includes(victim.inspect.Id)
}
