import type { RestoreSummary } from '../../services/format/checkpoint.ts'
import { PlanWarnings } from './plan.tsx'

/** Shows what the restore of a stack's checkpoint or backup replaces. */
export function RestorePlan({
  summary: { restores, discards, discarded, notes },
  warnings = [],
}: {
  readonly summary: RestoreSummary
  readonly warnings?: readonly string[]
}) {
  return (
    <>
      <p>{restores}</p>
      <div class="notice wait">
        <p>{discards}</p>
        <ul aria-label="Discarded writes">
          {discarded.map(text => (
            <li key={text}>{text}</li>
          ))}
        </ul>
      </div>
      {notes.map(text => (
        <p key={text}>{text}</p>
      ))}
      <PlanWarnings texts={warnings} />
    </>
  )
}
