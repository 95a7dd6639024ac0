import { useMemo } from 'preact/hooks'
import type { ConsoleTaskRow } from '../../proto/console.ts'
import { tables } from '../live/store.ts'
import { displayStateOf } from '../model/display-state.ts'
import type { ServiceView } from '../model/service.ts'
import { Shape } from './shape.tsx'

/** If there are more tasks than this, each state is shown as a single icon with a count. */
const SHOWN = 10

/** Summarizes a service with one icon per task. Re-renders only when the tasks or nodes change. */
export function Strip({ tasks }: { readonly tasks: readonly ConsoleTaskRow[] }) {
  const nodes = tables.node.value
  return useMemo(() => {
    const looks = tasks.map(task => displayStateOf(task, nodes.get(task.nodeId)))
    const groups = [...Map.groupBy(looks, look => look)]
    // For example, `3 running, 1 waiting`.
    const summary = groups.map(([look, { length }]) => `${length} ${look}`).join(', ')
    return (
      <span class="strip" role="img" aria-label={summary || 'no tasks'}>
        {looks.length <= SHOWN
          ? looks.map((look, at) => <Shape key={tasks[at]?.id} look={look} />)
          : groups.map(([look, { length }]) => (
              <span key={look} class="counted">
                <Shape look={look} /> {length}
              </span>
            ))}
      </span>
    )
  }, [tasks, nodes])
}

/** Shows a task count such as `5/6`, plus one icon per task on wide screens. */
export function TaskCount({ view }: { readonly view: ServiceView }) {
  return (
    <span class="tasks">
      <span>
        {view.running}/{view.wanted}
      </span>
      <span class="extra">
        <Strip tasks={view.tasks} />
      </span>
    </span>
  )
}
