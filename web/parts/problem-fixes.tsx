// The buttons below a problem on the overview. The overview loads this module only if it has
// problems to show.
import type { ConsoleTaskRow } from '../../proto/console.ts'
import type { Problem } from '../../proto/index.ts'
import { control } from '../live/call.ts'
import { containers } from '../live/containers.ts'
import { useQuery } from '../live/query.ts'
import { now, services, tasksByService } from '../live/store.ts'
import { problemHref } from '../model/problems.ts'
import { currentFailure, pendingTask } from '../model/trouble.ts'
import { canPerform, EnvironmentFix, SuggestedFix } from './fixes.tsx'
import { TaskEnvironmentFix } from './last-lines.tsx'
import { RollBack } from './roll-back.tsx'
import { may } from '../live/permissions.ts'
import { stackOf } from '../model/rights.ts'
import { isRollback } from '../../services/release/update.ts'

export function ProblemFixes({ problem }: { readonly problem: Problem }) {
  const { code, kind, id, output } = problem
  const crashing = code === 'crash-loop' && containers.value.find(each => each.id === id)
  return (
    <div class="actions">
      {kind === 'service' && <ServiceFixes serviceId={id} code={code} />}
      {crashing && (
        <EnvironmentFix lines={output} href={problemHref(problem)} stack={crashing.owner} />
      )}
    </div>
  )
}

function ServiceFixes({ serviceId, code }: { readonly serviceId: string; readonly code: string }) {
  const view = services.value.find(({ id }) => id === serviceId)
  if (!view) return null
  const failed = currentFailure(view, tasksByService.value.get(serviceId) ?? [], now.value)
  const pending = pendingTask(view)
  const { service, name } = view
  const hasBadUpdate = ['update-failing', 'update-paused'].includes(code) && !isRollback(service)
  return (
    <>
      {hasBadUpdate && may('deploy', stackOf(service)) && (
        <RollBack service={service} name={name} />
      )}
      {failed && <FailureFixes row={failed} />}
      {pending && <PendingFixes row={pending} />}
    </>
  )
}

function FailureFixes({ row: { id, version } }: { readonly row: ConsoleTaskRow }) {
  const task = useQuery(() => control.getTask({ id }), [id, version]).data?.task
  return task ? <TaskEnvironmentFix task={task} /> : null
}

/** Shows only the first simulated fix. The service's page lists the alternatives. */
function PendingFixes({ row: { id, version } }: { readonly row: ConsoleTaskRow }) {
  const { data } = useQuery(() => control.explainTask({ id }), [id, version])
  const { suggestions = [], remedies = [] } = data?.explanation ?? {}
  return (
    <>
      {[...suggestions.slice(0, 1), ...remedies].filter(canPerform).map(suggestion => (
        <SuggestedFix key={suggestion.command} suggestion={suggestion} />
      ))}
    </>
  )
}
