// Runs one case. Its name is SHAPE/CAUSE/FAULT, or SHAPE/CAUSE/FAULT/EVENT@STEP.
import { setImmediate } from 'node:timers/promises'
import type { Task } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import { isDesired, stateName } from '../../services/task/task.ts'
import { CAUSES, type CaseStage, type CauseScript } from './causes.ts'
import { type EndExpectation, checkEnd } from './checks/end.ts'
import { type ReportViolation, isDrained, isUp, labelOf, stateOf } from './checks/facts.ts'
import { slowStopCheck } from './checks/slow-stops.ts'
import { startCheck } from './checks/starts.ts'
import { StopCheck } from './checks/stops.ts'
import { SmallCluster } from './cluster.ts'
import { possibleEvents } from './events.ts'
import { FAULTS, type SuccessorFault } from './faults.ts'
import { SHAPES, type ServiceShape } from './shapes.ts'
import { ModelUser } from './user.ts'

/** Longer than the managers' timeouts, which are at most a minute. */
const QUIET_MS = 65_000
const LIMIT_MS = 900_000
/** A crash loop never becomes quiet, so it is followed only for this long. */
const CRASH_LOOP_MS = 100_000
/** The time until a lost node is DOWN and fenced. */
const FENCE_MS = 90_000

export interface CaseResult {
  readonly name: string
  /** The first violation that each check found. */
  readonly violations: ReadonlyMap<string, string>
  /** The events that were possible at each step. A step is a pause after tasks have changed. */
  readonly steps: readonly (readonly string[])[]
}

export function runCase(name: string, trace?: (line: string) => void): Promise<CaseResult> {
  return new CaseRun(name, trace).run()
}

class CaseRun {
  readonly #name: string
  readonly #shape: ServiceShape
  readonly #cause: CauseScript
  readonly #fault: SuccessorFault
  readonly #event: string
  readonly #eventStep: number
  readonly #trace: ((line: string) => void) | undefined
  readonly #cluster: SmallCluster
  readonly #user: ModelUser
  readonly #violations = new Map<string, string>()
  readonly #steps: string[][] = []
  #changedAtMs = 0
  #actedAtMs = 0
  #hasStepped = false

  constructor(name: string, trace?: (line: string) => void) {
    const [shapeName = '', causeName = '', faultName, event = '', step = 0] = name.split(/[/@]/)
    const [shape, cause] = [SHAPES[shapeName], CAUSES[causeName]]
    const fault = FAULTS.find(each => each === faultName)
    if (!shape || !cause || !fault) throw new Error(`unknown case ${name}`)
    this.#cluster = new SmallCluster(shape.nodes, shape.stack !== undefined)
    this.#user = new ModelUser(this.#cluster, shape.peers)
    this.#name = name
    this.#shape = shape
    this.#cause = cause
    this.#fault = fault
    this.#event = event
    this.#eventStep = Number(step)
    const { clock } = this.#cluster
    const startMs = clock.now()
    this.#trace =
      trace &&
      (line => trace(`${((clock.now() - startMs) / 1_000).toFixed(3).padStart(8)} ${line}`))
  }

  async run(): Promise<CaseResult> {
    try {
      this.#observe()
      const stage = await this.#setUp()
      await this.#play(stage)
      for (const line of checkEnd(stage, this.#expectation(), this.#report)) this.#trace?.(line)
    } catch (error) {
      this.#report('exception', messageOf(error))
    }
    await this.#cluster.stop()
    return { name: this.#name, violations: this.#violations, steps: this.#steps }
  }

  readonly #report: ReportViolation = (check, detail) => {
    this.#trace?.(`VIOLATION ${check}: ${detail}`)
    if (!this.#violations.has(check)) this.#violations.set(check, detail)
  }

  #noteAction(text: string): void {
    this.#trace?.(`> ${text}`)
    this.#actedAtMs = this.#changedAtMs = this.#cluster.clock.now()
  }

  #observe(): void {
    const cluster = this.#cluster
    const stops = new StopCheck(cluster, this.#shape, this.#report)
    cluster.onStart = startCheck(cluster, this.#shape, this.#report)
    this.#user.onAction = text => this.#noteAction(text)
    cluster.store.watch(({ changes }) => {
      for (const { kind, before, after } of changes) {
        if (kind === 'task' || kind === 'node') this.#changedAtMs = cluster.clock.now()
        if (kind === 'node' && after?.status?.message)
          this.#trace?.(`${after.id}: ${after.status.message}`)
        if (kind === 'service' && after?.updateStatus) this.#trace?.(after.updateStatus.message)
        if (kind !== 'task' || describe(before) === describe(after)) continue
        this.#hasStepped = true
        this.#trace?.(after ? describe(after) : `${describe(before)} deleted`)
        stops.notice(before, after)
      }
    })
  }

  async #setUp(): Promise<CaseStage> {
    const [cluster, user, shape, cause] = [this.#cluster, this.#user, this.#shape, this.#cause]
    await cluster.start()
    for (const [name, sketch] of Object.entries(shape.neighbours ?? {})) {
      await user.deploy(name, sketch)
      await cluster.run(100)
    }
    const paused = cause.startsCrowded && !shape.isTight ? cluster.nodeIds.slice(1) : []
    for (const id of paused) await user.setAvailability(id, 'PAUSE')
    await user.deploy('app', { ...shape, ...cause.initial })
    await cluster.run(100)
    for (const id of paused) await user.setAvailability(id, 'ACTIVE')
    await cluster.run(8_000)
    const home = cluster.tasks('app').find(isUp)?.nodeId
    if (!home) throw new Error('the service did not start')
    const stage = { cluster, user, shape, fault: this.#fault, home }
    if (cause.prepare) {
      await cause.prepare(stage)
      await this.#settle(8_000, LIMIT_MS)
    }
    return stage
  }

  async #play(stage: CaseStage): Promise<void> {
    const [cluster, cause, fault] = [this.#cluster, this.#cause, this.#fault]
    const earlier = cluster.containers()
    this.#noteAction('begin')
    this.#hasStepped = true
    cluster.onIdle = async () => {
      if (!this.#hasStepped) return
      this.#hasStepped = false
      const events = possibleEvents(stage, cause, earlier)
      if (this.#steps.push([...events.keys()]) !== this.#eventStep) return
      this.#noteAction(this.#event)
      await events.get(this.#event)?.()
      await setImmediate()
    }
    if (!cause.deploys) cluster.hostFaults.set('app', fault)
    await cause.begin(stage)
    const mayLoop = fault !== 'sound' && this.#event !== 'second-change'
    const hasEnded = await this.#settle(QUIET_MS, mayLoop ? CRASH_LOOP_MS : LIMIT_MS)
    if (!hasEnded && !mayLoop) this.#report('restless', 'the cluster never stops changing')
    if (this.#event && !this.#steps[this.#eventStep - 1]?.includes(this.#event))
      throw new Error(`${this.#event} is not possible at step ${this.#eventStep}`)
  }

  /** Runs until nothing has changed for `quietMs`. Returns false if the limit comes first. */
  async #settle(quietMs: number, limitMs: number): Promise<boolean> {
    const cluster = this.#cluster
    const { mounts, keepsVolumes } = this.#shape
    const awaitsNode =
      this.#event.startsWith('lose') && (mounts?.[0]?.volumeExclusive || keepsVolumes)
    const { restartDelayMs = 0 } = this.#shape
    const stopMs = awaitsNode ? FENCE_MS : (this.#shape.stopGraceMs ?? 0)
    const checkWaits = slowStopCheck(cluster, this.#report)
    while (cluster.clock.now() - this.#actedAtMs < limitMs + stopMs + 3 * restartDelayMs) {
      await cluster.run(5_000)
      checkWaits()
      const nowMs = cluster.clock.now()
      const awaitsRestart = cluster
        .tasks('app')
        .some(task => isDesired(task) && task.startAfterMs > nowMs)
      const isQuiet = nowMs - this.#changedAtMs >= quietMs && !awaitsRestart
      if (isQuiet && !cluster.processes().some(({ isStopping }) => isStopping)) return true
    }
    return false
  }

  #expectation(): EndExpectation {
    const [shape, cause, event] = [this.#shape, this.#cause, this.#event]
    const { hasLostNode } = this.#cluster
    const isUndone = event === 'undo' && cause.deploys !== undefined
    const isSound = this.#fault === 'sound' || event === 'second-change' || isUndone
    // A drained node is expected to return, so its data is not given up.
    const awaitsNode = this.#cluster.agents.some(
      ({ id, isLost, wasLostInDrain }) =>
        wasLostInDrain || (isLost && isDrained(this.#cluster.node(id))),
    )
    const isBound =
      shape.isTight ||
      (shape.hasLocalData && (!shape.movesData || awaitsNode)) ||
      (shape.keepsVolumes && shape.hasLocalData && hasLostNode)
    const lacksRoom =
      (shape.isUnfenced && hasLostNode) ||
      (isBound && (hasLostNode || (cause.needsRoom && event !== 'undo')))
    // The crash of a new task may pause an update.
    const converges = isSound && !lacksRoom && event !== 'crash-new'
    return {
      converges,
      fallsBack: !isSound && !lacksRoom && cause.deploys === 'app',
      keepsSpread: converges && !hasLostNode && cause.keepsSpread === true,
      broken: isSound || hasLostNode || cause.hasRival ? undefined : cause.deploys,
    }
  }
}

function describe(task: Task | undefined): string {
  if (!task) return ''
  const states = `${stateName(stateOf(task))}, desired ${stateName(task.desiredState)}`
  return `${labelOf(task)} v${task.specVersion} ${states} ${task.status?.error ?? ''}`.trim()
}
