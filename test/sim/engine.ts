// A host's simulated engine, and the connection that one daemon process has to it.
import type { Controller, Executor, TaskObjects } from '../../agent/executor/types.ts'
import type { Task } from '../../proto/index.ts'
import { type Clock, sleep } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { FakeExecutor } from '../support/fake-executor.ts'
import type { SimNetworks } from './networks.ts'
import type { Life } from './time.ts'

const NETWORKS_TIMEOUT_MS = 30_000
/** An image that no registry has. */
export const MISSING_IMAGE = 'web:lastest'
/** A container label: how many milliseconds the process in slot 1 needs to exit after SIGTERM. */
export const STOP_LABEL = 'stop-ms'

export const lacksImage = ({ spec }: Task): boolean => spec?.container?.image === MISSING_IMAGE

export function stopMsOf({ spec, slot }: Task): number {
  return slot === 1 ? Number(spec?.container?.labels[STOP_LABEL] ?? 0) : 0
}

export class SimEngine extends FakeExecutor {
  /** The task from which each container was created, as the agent passed it to the engine. */
  readonly preparedTasks = new Map<string, Task>()
  readonly #clock: Clock
  #isUp = true
  #isHanging = false

  constructor(...parameters: ConstructorParameters<typeof FakeExecutor>) {
    super(...parameters)
    this.#clock = parameters[0]
  }

  override controller(task: Task, objects: TaskObjects): Controller {
    const controller = super.controller(task, objects)
    if (lacksImage(task))
      this.fail('prepare', new StatusError('NotFound', 'no such image'), Infinity, task.id)
    if (stopMsOf(task) === 0) return controller
    return {
      ...controller,
      stop: async graceMs => {
        if (this.containers.get(task.id)?.phase === 'running')
          await sleep(this.#clock, Math.min(stopMsOf(task), graceMs ?? Infinity))
        return controller.stop(graceMs)
      },
    }
  }

  get isResponsive(): boolean {
    return this.#isUp && !this.#isHanging
  }

  override setUp(up: boolean): void {
    this.#isUp = up
    super.setUp(up)
  }

  override setHanging(hangs: boolean): void {
    this.#isHanging = hangs
    super.setHanging(hangs)
  }
}

/**
 * Wraps the engine for one daemon process. Operations in progress continue after the daemon dies,
 * but their results are not delivered.
 */
export function mortalExecutor(
  engine: SimEngine,
  life: Life,
  networks: SimNetworks,
  stops: (taskId: string) => void,
): Executor {
  const mortal =
    <A extends unknown[], R>(call: (...args: A) => Promise<R>) =>
    (...args: A): Promise<R> =>
      life.ended ? new Promise<never>(() => undefined) : life.guard(call(...args))
  const removes = (containerId: string | undefined): void => {
    for (const { id, taskId, phase } of engine.containers.values())
      if (id === containerId && phase === 'running') stops(taskId)
  }
  return {
    controller(task, objects): Controller {
      const controller = engine.controller(task, objects)
      return {
        observe: mortal(() => controller.observe()),
        missing: () => controller.missing(),
        prepare: mortal(async signal => {
          await networks.prepare(task, NETWORKS_TIMEOUT_MS)
          engine.preparedTasks.set(task.id, task)
          return controller.prepare(signal)
        }),
        start: mortal(again => controller.start(again)),
        stop: mortal(graceMs => {
          stops(task.id)
          return controller.stop(graceMs)
        }),
        release: mortal(() => controller.release()),
        remove: mortal(() => {
          removes(engine.containers.get(task.id)?.id)
          return controller.remove()
        }),
      }
    },
    list: mortal(() => engine.list()),
    discard: mortal(id => {
      removes(id)
      return engine.discard(id)
    }),
    setAside: mortal(id => {
      removes(id)
      return engine.setAside(id)
    }),
    watch: listener => engine.watch(taskId => life.run(() => listener(taskId))),
    cleanUp: mortal(() => engine.cleanUp()),
    checkResponsive: mortal(() => engine.checkResponsive()),
    isGone: mortal(container => engine.isGone(container)),
    describe: mortal(() => engine.describe()),
    logs: (task, query, signal) => engine.logs(task, query, signal),
  }
}
