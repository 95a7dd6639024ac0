// A flat description of a service, and the spec that it stands for.
import { type InitOf, make } from '../../proto/codec.ts'
import type { ServiceSpec, ServiceSpecInit } from '../../proto/index.ts'
import {
  PublishMode,
  RestartCondition,
  UpdateFailureAction,
  UpdateOrder,
  v1,
} from '../../proto/index.ts'
import { STACK_LABEL } from '../../services/project/compose-project.ts'

export interface ServiceSketch {
  readonly mode?: 'global' | 'replicatedJob' | 'globalJob'
  readonly replicas?: number
  readonly stack?: string
  readonly image?: string
  /** Changes the environment, and so replaces the tasks. */
  readonly revision?: number
  readonly startsFirst?: boolean
  /** Whether the user has set stop-first, which is otherwise a default. */
  readonly setsOrder?: boolean
  readonly rollsBack?: boolean
  readonly mounts?: readonly InitOf<typeof v1.Mount>[]
  readonly keepsVolumes?: boolean
  readonly stopGraceMs?: number
  readonly restartDelayMs?: number
  /** The reservation. A node has 4 CPUs. */
  readonly cpus?: number
  readonly hostPort?: number
  readonly addresses?: readonly string[]
  readonly maxPerNode?: number
  readonly maxAttempts?: number
  readonly constraints?: readonly string[]
  readonly priority?: number
}

export function specOf(name: string, sketch: ServiceSketch): ServiceSpec {
  const { mode = 'replicated', replicas = 1, maxAttempts = 0, hostPort, priority } = sketch
  const modes = {
    replicated: { replicas },
    replicatedJob: { maxConcurrent: replicas, totalCompletions: replicas },
    global: {},
    globalJob: {},
  }
  const order = sketch.startsFirst ? UpdateOrder.START_FIRST : UpdateOrder.STOP_FIRST
  const rollback = {
    parallelism: 1,
    monitorMs: 5_000,
    order,
    ...(sketch.setsOrder && { orderSet: true }),
  }
  const onFailure = sketch.rollsBack && { failureAction: UpdateFailureAction.FAILURE_ROLLBACK }
  const condition = maxAttempts > 0 ? RestartCondition.ON_FAILURE : RestartCondition.ANY
  return make(v1.ServiceSpec, {
    annotations: { name, labels: sketch.stack ? { [STACK_LABEL]: sketch.stack } : {} },
    [mode]: modes[mode],
    task: {
      container: {
        image: sketch.image ?? 'web:1',
        env: [`REVISION=${sketch.revision ?? 1}`],
        mounts: sketch.mounts ?? [],
        stopGraceMs: sketch.stopGraceMs ?? 2_000,
      },
      restart: { condition, maxAttempts, delayMs: sketch.restartDelayMs ?? 5_000 },
      resources: { reservations: { nanoCpus: (sketch.cpus ?? 0) * 1e9 } },
      placement: {
        constraints: sketch.constraints ?? [],
        maxReplicasPerNode: sketch.maxPerNode ?? 0,
      },
      networks: [{ target: 'net', addresses: sketch.addresses ?? [] }],
    },
    ...(!mode.endsWith('Job') && { update: { ...rollback, ...onFailure }, rollback }),
    ...(hostPort && {
      endpoint: { ports: [{ target: 80, published: hostPort, mode: PublishMode.HOST }] },
    }),
    ...(priority && { priority }),
  } as ServiceSpecInit)
}
