// Buttons that fix a failing or pending workload.
import { Pencil, Wrench } from 'lucide-preact'
import type { FixStep, Suggestion } from '../../proto/index.ts'
import { performStep } from '../../services/status/fix-steps.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { control } from '../live/call.ts'
import { may } from '../live/permissions.ts'
import { tables } from '../live/store.ts'
import { fixWording } from '../model/fixes.ts'
import { missingVariables } from '../model/missing-variables.ts'
import { stackOf } from '../model/rights.ts'
import { count } from '../model/text.ts'
import { Action } from './action.tsx'
import { Allowed } from './allowed.tsx'
import { LinkButton } from './button.tsx'
import './fixes.css'

/** Links to the edit form, for each variable that the log lines report as missing or invalid. */
export function EnvironmentFix({
  lines,
  href,
  stack,
}: {
  readonly lines: readonly string[]
  /** The page of the service or container, such as `#/services/ID`. */
  readonly href: string
  readonly stack: string
}) {
  const names = missingVariables(lines)
  return (
    <Allowed right="deploy" stacks={[stack]}>
      {names.map(name => (
        <LinkButton key={name} href={`${href}/edit?env=${name}`} icon={Wrench}>
          Set {name}
        </LinkButton>
      ))}
      {names.length === 0 && (
        <LinkButton href={`${href}/edit?section=environment`} icon={Pencil}>
          Edit environment
        </LinkButton>
      )}
    </Allowed>
  )
}

/** Whether the console can perform the suggestion, and the user has the permissions for it. */
export function canPerform({ steps }: Suggestion): boolean {
  return fixWording(steps) !== undefined && steps.every(isPermitted)
}

function isPermitted(step: FixStep): boolean {
  if (step.volume === '') return may('nodes')
  const volume = [...tables.volume.value.values()].find(each => nameOf(each) === step.volume)
  return volume !== undefined && may('deploy', stackOf(volume))
}

/** Performs a suggestion of the scheduler after confirmation. */
export function SuggestedFix({ suggestion }: { readonly suggestion: Suggestion }) {
  const { steps, command, wouldPlace } = suggestion
  const wording = fixWording(steps)
  if (!wording) return null
  return (
    <div class="fix">
      <Action
        label={`${wording.label}…`}
        title={wording.label}
        verb={wording.verb}
        icon={Wrench}
        isDangerous={wording.isDangerous}
        command={command}
        run={async () => {
          for (const step of steps) await performStep(control, step)
          return wording.result
        }}
      >
        <p>{wording.effect}</p>
        {wouldPlace > 0 && <p>The node can then run {count(wouldPlace, 'pending task')}.</p>}
      </Action>
    </div>
  )
}
