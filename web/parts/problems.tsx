import { useState } from 'preact/hooks'
import type { Problem } from '../../proto/index.ts'
import { type ProblemLine, problemKey, problemLines } from '../../services/status/lines.ts'
import { titled } from '../live/volume-titles.ts'
import { eventsPath } from '../model/moment.ts'
import { problemHref, problemLook } from '../model/problems.ts'
import { clock } from '../model/time.ts'
import { lazy } from './lazy.tsx'
import { Shape } from './shape.tsx'
import './problems.css'

const ProblemFixes = lazy(() => import('./problem-fixes.tsx').then(part => part.ProblemFixes), null)

/** The number of problems that are listed until the user asks for all of them. */
const FIRST_PROBLEMS = 8

/** @param hasFixes whether to look up fixes, which takes a request for each problem */
function ProblemItem({
  problem,
  hasFixes,
}: {
  readonly problem: ProblemLine
  readonly hasFixes: boolean
}) {
  const { message, output, remedy, sinceMs, effects } = problem
  const look = problemLook(problem)
  return (
    <li>
      <span class={`mark ${look}`}>
        <Shape look={look} />
      </span>
      <p>
        <a href={problemHref(problem)}>{titled(problem.name)}</a> {titled(message)}
        {output.length > 0 && <samp>{output.join('\n')}</samp>}
        {effects.length > 0 && (
          <small>
            Also affects:
            {effects.map((each, at) => (
              <span key={problemKey(each)}>
                {at > 0 ? ', ' : ' '}
                <a href={problemHref(each)} title={titled(each.message)}>
                  {titled(each.name)}
                </a>
              </span>
            ))}
          </small>
        )}
        <small>Next: {remedy}</small>
      </p>
      {sinceMs > 0 && <a href={`#${eventsPath(sinceMs)}`}>Events at {clock(sinceMs)}</a>}
      {hasFixes && <ProblemFixes problem={problem} />}
    </li>
  )
}

/** @param hasFixes false on a page that offers the fixes itself */
export function ProblemList({
  all,
  hasFixes = true,
}: {
  readonly all: readonly Problem[]
  readonly hasFixes?: boolean
}) {
  const [isExpanded, setExpanded] = useState(false)
  const lines = problemLines(all)
  const shown = isExpanded ? lines : lines.slice(0, FIRST_PROBLEMS)
  return (
    <div class="card problems">
      <ul aria-label="Problems">
        {shown.map((problem, at) => (
          <ProblemItem
            key={problemKey(problem)}
            problem={problem}
            hasFixes={hasFixes && at < FIRST_PROBLEMS}
          />
        ))}
      </ul>
      {lines.length > FIRST_PROBLEMS && (
        <button type="button" class="quiet" onClick={() => setExpanded(!isExpanded)}>
          {isExpanded ? 'Show fewer' : `Show all ${lines.length}`}
        </button>
      )}
    </div>
  )
}
