// Carries out the steps of data operations, and keeps this leader's progress.
import assert from 'node:assert'
import { StatusError } from '../../../runtime/errors.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import type { LeaderOperation } from '../../controller/operations.ts'
import type { LoopWriter } from '../../controller/writer.ts'
import { incrementCounter } from '../../metrics/instruments.ts'
import type { Tx } from '../../state/store/types.ts'
import { isTransient } from '../volumes/node-orders.ts'
import {
  type DataOperation,
  type MemberProgress,
  NO_PROGRESS,
  type NodeWork,
  type OperationMember,
} from './operation.ts'
import {
  type MemberRequest,
  type ObservedMember,
  nextStep,
  type OperationStep,
  type OperationWrite,
} from './step.ts'

/** A cancelled request may still end later. It then changes a job that is no longer listed. */
interface Job {
  progress: MemberProgress
}

type ActiveRequest = (key: string) => LeaderOperation<void> | undefined

export class DataOperationRunner {
  readonly #deps: LoopDeps
  readonly #active: ActiveRequest
  /** By keyOf(). */
  readonly #jobs = new Map<string, Job>()
  /** Why a commit was rejected, by operation ID. */
  readonly #rejections = new Map<string, string>()

  constructor(deps: LoopDeps, active: ActiveRequest) {
    this.#deps = deps
    this.#active = active
  }

  progressOf(memberId: string): MemberProgress | undefined {
    return this.#jobs.get(memberId)?.progress
  }

  /** Discards the progress of all other operations. */
  keepOnly(operations: readonly DataOperation[]): void {
    const keys = new Set(operations.flatMap(each => each.members.map(it => keyOf(each, it))))
    for (const key of this.#jobs.keys()) if (!keys.has(key)) this.#jobs.delete(key)
    for (const id of this.#rejections.keys())
      if (!operations.some(each => each.id === id)) this.#rejections.delete(id)
  }

  /** Makes the operation's next write. Returns false if none is due. */
  async advance(writer: LoopWriter, planned: DataOperation): Promise<boolean> {
    if (!this.#nextStep(planned).write) return false
    const written = await writer.one(planned.subject, tx => {
      const operation = planned.record.reread(tx)
      const write = operation && this.#nextStep(operation).write
      if (!operation || !write) return undefined
      this.#write(tx, operation, write)
      return { operation, write }
    })
    if (written) this.#recordOutcome(written.operation, written.write)
    return true
  }

  /** Returns the requests that should be running. All others are cancelled. */
  requests(operation: DataOperation): readonly LeaderOperation<void>[] {
    const { write, requests = [] } = this.#nextStep(operation)
    if (write?.do === 'abort') return []
    return operation.members.flatMap(member => {
      const request = requests.find(each => each.member === member)
      const running = this.#active(keyOf(operation, member))
      return running ?? (request ? this.#send(operation, request) : [])
    })
  }

  #nextStep(operation: DataOperation): OperationStep {
    const states = operation.members.map(
      (member): ObservedMember => ({
        ...this.#jobOf(operation, member).progress,
        member,
        isRunning: this.#active(keyOf(operation, member)) !== undefined,
      }),
    )
    const obstacle = operation.obstacle || (this.#rejections.get(operation.id) ?? '')
    return nextStep({ ...operation, obstacle }, states, this.#deps.clock.monotonic())
  }

  #jobOf(operation: DataOperation, member: OperationMember): Job {
    return this.#jobs.getOrInsert(keyOf(operation, member), { progress: NO_PROGRESS })
  }

  #write(tx: Tx, operation: DataOperation, write: OperationWrite): void {
    const { record } = operation
    switch (write.do) {
      case 'report':
        return record.report(tx, write.wait)
      case 'prepare':
        return record.prepare?.(tx, write.tasks)
      case 'stop':
        return record.stop(tx)
      case 'begin swap':
        return record.beginSwap?.(tx)
      case 'commit':
        return this.#commit(tx, operation)
      case 'abort':
        return record.abort(tx, write.error)
      case 'end undo':
        return record.endUndo?.(tx)
    }
  }

  #commit(tx: Tx, operation: DataOperation): void {
    const { id, members, policy, record } = operation
    const setAside = members.filter(each => this.#jobOf(operation, each).progress.hasSetAside)
    try {
      record.commit(tx, new Set(setAside.map(each => each.id)))
    } catch (error) {
      if (policy.onRejection === 'abort' && error instanceof StatusError)
        this.#rejections.set(id, error.message)
      throw error
    }
  }

  #recordOutcome({ members, policy }: DataOperation, write: OperationWrite): void {
    const { log, registry } = this.#deps
    const { counter, messages } = policy
    if (!messages || (write.do !== 'commit' && write.do !== 'abort')) return
    for (const { logFields } of members)
      if (write.do === 'abort') log.warn(messages.failed, { ...logFields, error: write.error })
      else log.info(messages.done, logFields)
    if (!counter) return
    const result = write.do === 'abort' ? 'failed' : counter.done
    incrementCounter(registry, counter.name, { result }, members.length)
  }

  #send(operation: DataOperation, request: MemberRequest): LeaderOperation<void> {
    const { clock, log } = this.#deps
    const { messages, retryMs } = operation.policy
    const { member } = request
    const [job, work] = [this.#jobOf(operation, member), workOf(request)]
    assert(work, `the member cannot ${request.do}`)
    return {
      key: keyOf(operation, member),
      subject: member.subject,
      // Every other request is sent while tasks are stopped.
      isUrgent: request.do !== 'stage' || operation.isUrgent === true,
      async run(context) {
        const changes = await work(context, job.progress)
        const isDone = request.do === 'swap' || request.do === 'undo'
        job.progress = { ...job.progress, ...changes, isDone, failure: undefined }
      },
      retryInMs(error) {
        const { message } = error
        const sinceMs = job.progress.failure?.sinceMs ?? clock.monotonic()
        const failure = { message, isTransient: isTransient(error), sinceMs }
        job.progress = { ...job.progress, failure }
        if (messages) log.warn(messages.attempt, { ...member.logFields, error: message })
        return retryMs
      },
    }
  }
}

function workOf({ member, do: request }: MemberRequest): NodeWork | undefined {
  return request === 'stop containers' ? member.stopContainers : member.source[request]
}

/** An undo has another key, so that it cancels the swap and does not inherit its progress. */
function keyOf({ phase }: DataOperation, { id }: OperationMember): string {
  return phase === 'undoing' ? `${id}/undo` : id
}
