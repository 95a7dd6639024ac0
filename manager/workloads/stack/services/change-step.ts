import { make } from '../../../../proto/codec.ts'
import {
  type Service,
  type ServiceSpec,
  StackChange,
  type StackStep,
  v1,
} from '../../../../proto/index.ts'
import { portText, taskPortsText } from '../../../../services/format/ports.ts'
import { mayComplete } from '../../../../services/task/completion.ts'
import { nameOf, specName } from '../../../../services/kinds/object-names.ts'
import { phaseTexts } from '../../../../services/release/rollout.ts'
import { routeId } from '../../../../services/routes/identity.ts'
import { diffSpecs, replacesTasks } from '../../../../services/spec/diff.ts'
import { summarizeSpecs } from '../../../../services/spec/summary.ts'
import { desiredReplicas } from '../../../../services/service/service.ts'
import { changeLines } from '../../../../services/spec/change-text.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { hidden } from '../../../../services/permissions/field.ts'
import { SERVICE_SPEC } from '../../../../services/permissions/specs.ts'
import { stepContent } from '../model/plan.ts'

const DETAILS_MAX = 8

export function createStep(spec: ServiceSpec, isRollout: boolean): StackStep {
  const content = stepContent(revealsValues => ({
    details: [...newPortTexts(null, spec), ...(isRollout ? phasesOf(spec, revealsValues) : [])],
  }))
  const step = { kind: 'service', change: StackChange.ADD, name: specName(spec) }
  return make(v1.StackStep, { ...step, ...content, routineDetails: phasesOf(spec, false) })
}

/** @param causes are listed before the changes */
export function changeStep(
  tx: ReadTx,
  { spec: before, scaling }: Service,
  { spec: after, scaling: carried }: Service,
  isRollout: boolean,
  causes: readonly string[],
): StackStep {
  const step = { kind: 'service', change: StackChange.CHANGE, name: specName(after) }
  if (!before || !after) return make(v1.StackStep, step)
  const kept = new Set(after.routes.map(routeId))
  const removed = before.routes.map(routeId).filter(id => !kept.has(id))
  const networkName = (id: string): string => nameOf(tx.get('network', id)) || id
  const [had, has] = [desiredReplicas(before, scaling), desiredReplicas(after, carried)]
  const isRescaled = had !== has && (before.autoscale !== null || after.autoscale !== null)
  const routineDetails = [...phasesOf(after, false)]
  const isSameImageName = before.task?.container?.image === after.task?.container?.image
  const content = stepContent(revealsValues => {
    const summary = summarizeSpecs(before, after, revealsValues).filter(
      ({ path }) =>
        !path.startsWith('task.restart.unless') && !removed.some(id => path === `routes[${id}]`),
    )
    const more = summary.length - DETAILS_MAX
    // The step's effects or a build report a new version, so its hashes add little.
    const version = isSameImageName && summary.find(({ path }) => path === 'task.container.image')
    if (version && !revealsValues) routineDetails.push(...changeLines(version, networkName))
    return {
      details: [
        ...causes,
        ...removed.map(id => `stops serving ${id} (route removed)`),
        ...newPortTexts(before, after),
        ...completionTexts(before, after),
        ...(isRescaled ? [`tasks: ${had} → ${has}`] : []),
        ...summary.slice(0, DETAILS_MAX).flatMap(change => changeLines(change, networkName)),
        ...(more > 0 ? [`and ${more} more`] : []),
        ...(isRollout ? phasesOf(after, revealsValues) : []),
      ],
      fields: diffSpecs(before, after, revealsValues).map(change => ({
        path: change.path,
        before: JSON.stringify(change.before ?? null),
        after: JSON.stringify(change.after ?? null),
      })),
    }
  })
  return make(v1.StackStep, {
    ...step,
    ...content,
    routineDetails,
    replacesTasks: replacesTasks(before, after),
  })
}

/** Lists the ports that a deploy opens. Unlike other changes, they are never left out of a plan. */
function newPortTexts(before: ServiceSpec | null, after: ServiceSpec): readonly string[] {
  const published = new Set(before?.endpoint?.ports.map(portText))
  const added = after.endpoint?.ports.filter(port => !published.has(portText(port))) ?? []
  return added.length > 0 ? [`publishes ${taskPortsText(added)}`] : []
}

function completionTexts(before: ServiceSpec, after: ServiceSpec): readonly string[] {
  const [had, has] = [before.task?.restart, after.task?.restart]
  if (has?.unlessCompleted && !had?.unlessCompleted && !had?.condition)
    return [
      'no longer restarts after it exits with code 0 by itself; to keep that, set restart: always',
    ]
  if (has?.unlessFailed && !had?.unlessFailed && had?.condition)
    return ['is no longer retried after it fails by itself; to keep that, set restart: on-failure']
  if (had?.unlessFailed && !has?.unlessFailed && has?.condition === had.condition)
    return ['is retried after it fails']
  return had?.unlessCompleted && !mayComplete(after.task)
    ? ['restarts whenever it exits, even with code 0']
    : []
}

function phasesOf(spec: ServiceSpec, revealsValues: boolean): readonly string[] {
  return phaseTexts(revealsValues ? spec : hidden(SERVICE_SPEC, spec))
}
