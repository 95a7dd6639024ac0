import { type GitAttempt, TaskState } from '../../proto/index.ts'
import { isFailure } from '../../services/model/deploy-outcome.ts'
import type { Api } from '../connection.ts'
import { Failure, unlessMissing } from '../failure.ts'
import { NodeNameLookup } from '../model/lookup.ts'
import { taskWhy } from '../wait/run.ts'

const FAILED_STATES = [TaskState.FAILED, TaskState.REJECTED]

/**
 * Describes the latest failed task of each service that failed in an attempt's rollout, because the
 * outcome has neither its exit code nor its last log lines.
 * @returns the failures by service name
 */
export async function failedTasks(
  { control }: Api,
  name: string,
  { revision, startedAtMs }: GitAttempt,
): Promise<ReadonlyMap<string, Failure>> {
  const [{ revisions }, { nodes }] = await Promise.all([
    control.listStackRevisions({ name }),
    control.listNodes({}),
  ])
  const services = revisions.find(({ number }) => number === revision)?.outcome?.services ?? []
  const failures = new Map<string, Failure>()
  for (const { name: serviceId } of services.filter(isFailure)) {
    const task = (await unlessMissing(control.listTasks({ serviceId })))?.tasks
      .filter(({ status }) => FAILED_STATES.some(state => state === status?.state))
      .filter(({ meta }) => (meta?.createdAtMs ?? 0) >= startedAtMs)
      .toSorted((a, b) => (a.meta?.createdAtMs ?? 0) - (b.meta?.createdAtMs ?? 0))
      .at(-1)
    if (!task) continue
    const why = taskWhy(task, new NodeNameLookup(nodes))
    failures.set(serviceId, new Failure(`a task of ${serviceId} failed`, { why }))
  }
  return failures
}
