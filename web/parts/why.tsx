// Explains why a task is pending or why it was scheduled on its node, like `skein why`.
import type { NodeVerdict, Suggestion } from '../../proto/index.ts'
import { capitalize } from '../../services/kinds/enum-names.ts'
import { control } from '../live/call.ts'
import { useQuery } from '../live/query.ts'
import { plain } from '../model/ansi.ts'
import { count } from '../model/text.ts'
import { Command } from './command.tsx'
import { canPerform, SuggestedFix } from './fixes.tsx'
import { Loading } from './loading.tsx'

export function Why({
  taskId,
  version,
}: {
  readonly taskId: string
  /** The task's version. The explanation is refetched whenever it changes. */
  readonly version: number
}) {
  const { data, error } = useQuery(() => control.explainTask({ id: taskId }), [taskId, version])
  if (error !== '') return <p class="error">{error}</p>
  if (!data) return <Loading what="the explanation" />
  if (!data.explanation) return null
  const { summary, nodes, notes, suggestions, remedies } = data.explanation
  const unfit = nodes.filter(({ fits }) => !fits)
  const ineligible = [...Map.groupBy(unfit, reasonOf)]
  return (
    <div class="why">
      <p>{plain(summary)}</p>
      {ineligible.length > 0 && (
        <table aria-label="Ineligible nodes">
          <tbody>
            {ineligible.map(([reason, alike]) => (
              <tr key={reason}>
                <th scope="row">{alike.map(node => node.hostname || node.nodeId).join(', ')}</th>
                <td>{reason}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
      {notes.map(note => (
        <p key={note}>{capitalize(plain(note))}</p>
      ))}
      <Fixes suggestions={[...suggestions, ...remedies]} />
    </div>
  )
}

/** Shows a button for each fix that the user may perform, and the command for each other fix. */
function Fixes({ suggestions }: { readonly suggestions: readonly Suggestion[] }) {
  if (suggestions.length === 0) return null
  return (
    <>
      <h3>Suggested fixes</h3>
      {suggestions.map(suggestion => {
        const { command, wouldPlace } = suggestion
        const effect = wouldPlace === 0 ? '' : `would schedule ${count(wouldPlace, 'task')}`
        if (!canPerform(suggestion)) return <Command key={command} line={command} effect={effect} />
        return (
          <div key={command} class="actions">
            <SuggestedFix suggestion={suggestion} />
            <span class="soft">{effect}</span>
          </div>
        )
      })}
    </>
  )
}

/** Explains why a node is ineligible. */
function reasonOf({ failures }: NodeVerdict): string {
  return failures.map(({ reason, filter }) => reason || filter).join(' · ')
}
