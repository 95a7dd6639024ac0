// The plan of a stack's deploy or rollback.
import { type DeployStackResponse, StackChange, type StackStep } from '../../proto/index.ts'
import {
  effectLines,
  leftOverReason,
  markText,
  planWarnings,
  standingCountText,
} from '../../services/format/plan.ts'
import { isChange } from '../../services/stack/steps.ts'
import { Changes } from './changes.tsx'
import { checkpointLines, dataRollbackCommand } from '../../services/format/checkpoint.ts'
import { shownStep } from '../../services/format/masking.ts'
import { projectOfService } from '../../services/project/compose-project.ts'
import './plan.css'

const BADGES = new Map<number, readonly [word: string, look: string]>([
  [StackChange.KEEP, ['unchanged', '']],
  [StackChange.ADD, ['new', 'good']],
  [StackChange.CHANGE, ['changed', 'wait']],
  [StackChange.NEW_VERSION, ['new content', 'wait']],
  [StackChange.TAKE_OUT, ['removed', 'bad']],
  [StackChange.LEFT_OVER, ['not in the file, kept', '']],
])

/** Returns the steps for objects that differ from the file. */
export function differences({ steps }: DeployStackResponse): readonly StackStep[] {
  return steps.filter(({ kind, change }) => kind !== 'path' && change !== StackChange.KEEP)
}

export function Plan({ plan }: { readonly plan: DeployStackResponse }) {
  const paths = plan.steps.filter(({ kind }) => kind === 'path' || kind === 'group')
  const changes = differences(plan)
  const listed = new Set([
    ...changes,
    ...plan.steps.filter(({ marks, blocked }) => marks.length > 0 || blocked),
  ])
  const kept = plan.steps.length - new Set([...paths, ...listed]).size
  const { caused, standing } = planWarnings(plan)
  return (
    <div class="stack-plan">
      <h3>{changes.some(isChange) ? 'Planned changes' : 'No changes'}</h3>
      <Steps steps={[...listed]} plan={plan} />
      {kept > 0 && <p class="soft">{kept} unchanged</p>}
      {paths.map(({ name, location }) => (
        <p key={name}>
          <code>{name}</code> <span class="soft">{location}</span>
        </p>
      ))}
      {checkpointLines(plan.checkpoint).map((line, at) => (
        <p key={line} class={at === 0 ? '' : 'soft'}>
          {line}
        </p>
      ))}
      <PlanWarnings texts={caused} />
      {standing.length > 0 && (
        <details>
          <summary>{standingCountText(standing.length)}</summary>
          <PlanWarnings texts={standing} />
        </details>
      )}
    </div>
  )
}

export function PlanWarnings({ texts }: { readonly texts: readonly string[] }) {
  if (texts.length === 0) return null
  return (
    <ul class="notice wait" aria-label="Warnings">
      {texts.map(text => (
        <li key={text}>{text}</li>
      ))}
    </ul>
  )
}

function Steps({
  steps,
  plan,
}: {
  readonly steps: readonly StackStep[]
  readonly plan: DeployStackResponse
}) {
  if (steps.length === 0) return null
  const details = (step: StackStep, revealsValues: boolean): readonly string[] =>
    shownStep(step, plan, revealsValues).details.map(line => line.replace(/^task\.container\./, ''))
  const stack = plan.services[0] ? projectOfService(plan.services[0]) : ''
  const dataRollback = dataRollbackCommand(stack, plan.checkpoint)
  return (
    <ul>
      {steps.map(step => {
        const { kind, name, change, replacesTasks, marks, blocked } = step
        const [word = '', look = ''] = BADGES.get(change) ?? []
        return (
          <li key={`${kind} ${name}`}>
            <p>
              {kind} <b>{name}</b>{' '}
              <span class={`badge ${look}`}>
                {step.isInactive ? `${leftOverReason(step)}, kept` : word}
              </span>
              {replacesTasks && <span class="soft"> tasks will be replaced</span>}
            </p>
            {effectLines(step, { dataRollback }).map(line => (
              <p key={line} class="soft">
                {line}
              </p>
            ))}
            {blocked && <p class="notice wait">cannot start: {blocked}</p>}
            {marks.map(markText).map(text => (
              <p key={text} class="notice wait">
                {text}
              </p>
            ))}
            <Changes
              changes={{ masked: details(step, false), revealed: details(step, true) }}
              isOpen
            />
          </li>
        )
      })}
    </ul>
  )
}
