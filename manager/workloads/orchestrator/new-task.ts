import type { Service, Task, TaskSpec } from '../../../proto/index.ts'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { taskRoutes } from '../../../services/routes/moving.ts'
import { labelsForTask } from '../../../services/project/compose-project.ts'
import { monitorMs } from '../../../services/release/monitor.ts'
import { routePortsOf } from '../../../services/routes/servers.ts'
import { withKeptVolumes } from '../../../services/data/inherited-volumes.ts'
import { SocketHistory } from './inherited-sockets.ts'
import {
  portWaitOf,
  precedentOf,
  sidecarWait,
  takeoverWait,
  untriedPortsWait,
} from './port-wait.ts'
import { withLastNode } from '../../data/slot-data.ts'
import type { ReconcileInput } from './plan.ts'
import { keepsJobOutput } from '../../../services/data/job-output.ts'
import { runsOnce } from '../../../services/release/migrations.ts'

export interface NewTask {
  readonly slot: number
  readonly nodeId: string
  /**
   * If READY, the task is prepared and waits to be promoted. If RUNNING, it starts immediately (a
   * job task runs to completion).
   */
  readonly desired: TaskState
  readonly startAfterMs: number
  /** The number of consecutive failures before this task. Defaults to 0. */
  readonly crashCount?: number
  /** The ID of a volume move that must finish before the task starts, if any. */
  readonly awaitsMove?: string
}

/** Builds the tasks of one reconciliation from their service and from the tasks before them. */
export class TaskBuilder {
  readonly #input: ReconcileInput
  #completed: { readonly from: TaskSpec; readonly to: TaskSpec } | undefined
  #sockets: SocketHistory | undefined
  #precedent: { readonly task: Task | undefined } | undefined

  constructor(input: ReconcileInput) {
    this.#input = input
  }

  build(service: Service, init: NewTask): Task {
    const input = this.#input
    const spec = service.spec?.task ?? make(v1.TaskSpec, {})
    const blank: Task = {
      ...make(v1.Task, {
        id: input.newId(),
        specVersion: service.meta?.specVersion ?? 0,
        serviceId: service.id,
        slot: init.slot,
        nodeId: init.nodeId,
        serviceName: nameOf(service),
        desiredState: init.desired,
        jobIteration: service.jobStatus?.iteration ?? 0,
        status: { state: TaskState.NEW, observedAtMs: input.nowMs, message: 'created' },
        startAfterMs: init.startAfterMs,
        crashCount: init.crashCount ?? 0,
        awaitsMove: init.awaitsMove ?? '',
        monitorMs: monitorMs(service),
        ignoresFailure: service.ignoresFailure === true,
        ...(input.isMigration && runsOnce(service.spec) && { isMigration: true }),
        createdOrder: input.nextOrder(),
      }),
      spec: this.withLogDriver(spec),
      oneOffSource: (service.oneOff ?? service.rollout?.borrowed)?.source ?? null,
      serviceLabels: labelsForTask(service),
      keepsOutput: keepsJobOutput(service),
      routePorts: routePortsOf(taskRoutes(service)),
      endpoint: {
        spec: service.spec?.endpoint ?? null,
        ports: [],
        virtualIps: [],
        formerPorts: [],
      },
    }
    this.#precedent ??= { task: precedentOf(input.tasks) }
    let portWait = portWaitOf(blank, service, this.#precedent.task)
    if (!this.#precedent.task) portWait ??= takeoverWait(blank, service, input.predecessorTasks)
    if (portWait && input.sidecars.length)
      portWait = sidecarWait(portWait, blank, this.#precedent.task, input.sidecars)
    this.#sockets ??= new SocketHistory(input.tasks)
    portWait = this.#sockets.extend(portWait, blank, service, input.sidecars)
    if (input.sidecars.length === 0) portWait ??= untriedPortsWait(blank, this.#precedent.task)
    return withLastNode(
      withKeptVolumes(portWait ? { ...blank, portWait } : blank, service),
      input.tasks,
    )
  }

  /**
   * Applies the default log driver to a spec. All tasks of a spec share the returned object, so
   * that the Raft log only stores it once (manager/state/store/short-task.ts).
   */
  withLogDriver(spec: TaskSpec): TaskSpec {
    const { defaultLogDriver } = this.#input
    if (spec.logDriver || defaultLogDriver === null) return spec
    if (this.#completed?.from !== spec)
      this.#completed = { from: spec, to: { ...spec, logDriver: defaultLogDriver } }
    return this.#completed.to
  }
}
