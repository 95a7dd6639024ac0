// Gets new images onto the nodes before a joint stop. The new tasks cannot do that themselves,
// because their network or volume does not exist yet. A *pull job* is a one-off command that has
// nothing but the image, and is never allowed to start.
import { make } from '../../../proto/codec.ts'
import { type Service, type Task, TaskState, v1 } from '../../../proto/index.ts'
import { memoized } from '../../../runtime/collections.ts'
import { acceptsTasks } from '../../../services/node/node.ts'
import { hasSameImage } from '../../../services/release/same-tasks.ts'
import { desiredReplicas } from '../../../services/service/service.ts'
import { nodeMatches } from '../../../services/task/constraints.ts'
import { isRunnable, observedState } from '../../../services/task/task.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { newService } from '../admission/service.ts'
import { oneOffJob } from '../one-off/job.ts'
import type { JointStop } from './find.ts'
import { withPrerequisites } from '../../gate/dependents.ts'

/** A node that has not run the image of a service's newest spec. */
export interface Pull {
  readonly service: Service
  /** Empty if the service has no task on a node where it can stay, so that any node will do. */
  readonly nodeId: string
  readonly job: Service | undefined
  readonly task: Task | undefined
}

export function pullsOf(tx: ReadTx, stop: JointStop): readonly Pull[] {
  const jobs = pullJobs(tx.list('service'))
  // A stopped service starts again only after the services that it depends on or joins.
  return withPrerequisites(tx, stop.services)
    .filter(wantsTasks)
    .flatMap(service =>
      nodesWithoutImage(tx, service).map(nodeId => {
        const job = jobs
          .get(`${service.id} ${nodeId}`)
          ?.find(({ spec }) => hasSameImage(spec?.task, service.spec?.task))
        return { service, nodeId, job, task: job && tx.tasksOfService(job.id)[0] }
      }),
    )
}

export const isPulled = ({ task }: Pull): boolean => task !== undefined && hasImage(task)

/** The jobs by service and node. A user's detached command is released from the beginning. */
export const pullJobs = memoized((services: readonly Service[]) =>
  Map.groupBy(
    services.filter(({ oneOff }) => oneOff?.detached && !oneOff.released),
    ({ oneOff }) => `${oneOff?.source?.serviceId} ${oneOff?.nodeId}`,
  ),
)

export function newPullJob({ service, nodeId }: Pull, id: string, nowMs: number): Service {
  const { container, placement = null } = service.spec?.task ?? {}
  const { image, imageId, imageContent, imageDigest, imagePlatforms, imageEmulated, ...others } =
    container ?? make(v1.ContainerSpec, {})
  const pin = { imageId, imageContent, imageDigest, imagePlatforms, imageEmulated }
  const spec = make(v1.ServiceSpec, {
    annotations: service.spec?.annotations ?? null,
    task: { placement, container: { image, ...pin, platform: others.platform, pull: others.pull } },
  })
  // An engine creates no container without a command.
  const request = make(v1.CreateOneOffRequest, { entrypoint: 'true', detach: true })
  const place = { slot: nodeId === '' ? 1 : 0, nodeId, anonymousVolumes: {} }
  const job = oneOffJob(service, spec, request, { id, nowMs, place })
  const oneOff = job.oneOff && { ...job.oneOff, released: false }
  return { ...job, oneOff, endpoint: newService(id, job.spec, nowMs).endpoint }
}

function wantsTasks({ spec, scaling, stopped, retiring, oneOff, rollout }: Service): boolean {
  if (!spec?.task?.container || spec.schedule || stopped || retiring) return false
  return !oneOff && !rollout?.hookOf && desiredReplicas(spec, scaling) !== 0
}

function nodesWithoutImage(tx: ReadTx, service: Service): readonly string[] {
  const tasks = tx.tasksOfService(service.id)
  const having = new Set(
    tasks
      .filter(task => hasImage(task) && hasSameImage(task.spec, service.spec?.task))
      .map(({ nodeId }) => nodeId),
  )
  const used = [...new Set(tasks.filter(isRunnable).map(({ nodeId }) => nodeId))]
    .flatMap(id => tx.get('node', id) ?? [])
    .filter(node => acceptsTasks(node) && nodeMatches(service, node))
  if (used.length > 0) return used.filter(({ id }) => !having.has(id)).map(({ id }) => id)
  const canRun = tx.list('node').some(node => acceptsTasks(node) && nodeMatches(service, node))
  // A global service has no task to wait for if no node qualifies.
  return having.size > 0 || (!canRun && service.spec?.mode === 'global') ? [] : ['']
}

function hasImage(task: Task): boolean {
  const state = observedState(task)
  return (
    Boolean(task.status?.runningAtMs) || (state >= TaskState.READY && state <= TaskState.RUNNING)
  )
}
