// Shows a rollout's completed and pending phases, with buttons to promote it or roll it back.
import type { ConsoleServiceRow } from '../../../proto/console.ts'
import { RolloutPhase, RolloutVerdict } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { isRolloutHeld, isRolloutInProgress } from '../../../services/release/rollout.ts'
import { control } from '../../live/call.ts'
import { now } from '../../live/store.ts'
import type { DisplayState } from '../../model/display-state.ts'
import { stackOf } from '../../model/rights.ts'
import { phasesOf } from '../../model/rollout.ts'
import type { ServiceView } from '../../model/service.ts'
import { Action, DialogButton } from '../../parts/action.tsx'
import { Allowed } from '../../parts/allowed.tsx'
import { EnvironmentFix } from '../../parts/fixes.tsx'
import { RolloutRollbackDialog } from '../../parts/roll-back.tsx'
import { Section } from '../../parts/section.tsx'
import { Shape } from '../../parts/shape.tsx'
import { Ago } from '../../parts/time.tsx'
import './rollout.css'

export function Rollout({ service, name }: Pick<ServiceView, 'service' | 'name'>) {
  const { rollout } = service
  const phases = phasesOf(service, now.value)
  if (!rollout || phases.length === 0) return null
  const { phase, logLines, sinceMs } = rollout
  return (
    <Section
      title={titleOf(rollout)}
      actions={
        logLines.length > 0 && (
          <EnvironmentFix
            lines={logLines}
            href={`#/services/${service.id}`}
            stack={stackOf(service)}
          />
        )
      }
    >
      <ol class="phases" aria-label="Phases">
        {phases.map(({ look, name, text }) => (
          <li key={name} aria-current={look === 'starting' ? 'step' : undefined}>
            <Shape look={look} />
            <div>
              <span class="unseen">{PHASE_LABELS[look]} </span>
              {name}
              {text !== '' && <p class="soft">{text}</p>}
            </div>
          </li>
        ))}
      </ol>
      {phase >= RolloutPhase.ROLLOUT_ENDED && (
        <p class="soft">
          <Ago atMs={sinceMs} />
        </p>
      )}
      {logLines.length > 0 && <pre>{logLines.join('\n')}</pre>}
      {isRolloutHeld(service) && isRolloutInProgress(rollout) && (
        <Allowed right="deploy" stacks={[stackOf(service)]}>
          <div class="buttons">
            {phase !== RolloutPhase.ROLLOUT_BEFORE && <Promote service={service} name={name} />}
            <DialogButton
              label="Roll back…"
              dialog={close => (
                <RolloutRollbackDialog service={service} name={name} close={close} />
              )}
            />
          </div>
        </Allowed>
      )}
    </Section>
  )
}

/** Text alternatives to the icons, for screen readers. */
const PHASE_LABELS: Partial<Readonly<Record<DisplayState, string>>> = {
  done: 'Done:',
  starting: 'Now:',
  waiting: 'Later:',
  failed: 'Failed:',
}

function titleOf({ phase, verdict }: NonNullable<ConsoleServiceRow['rollout']>): string {
  if (phase === RolloutPhase.ROLLOUT_STOPPED) return 'The service was not started'
  if (phase < RolloutPhase.ROLLOUT_ENDED) return 'New revision'
  return verdict === RolloutVerdict.ROLLOUT_REVERTED
    ? 'The last update was rolled back'
    : 'The last revision is running, but a rollout step failed'
}

function Promote({ service: { id }, name }: Pick<ServiceView, 'service' | 'name'>) {
  return (
    <Action
      label="Promote…"
      title={`Promote the new revision of ${name}`}
      command={`skein service promote ${shellQuote(name)}`}
      run={async () => {
        await control.decideRollout({ id, promote: true })
        return `${name}: new revision promoted`
      }}
    >
      <p>
        The rollout continues immediately, without waiting for the canary or for other services.
      </p>
    </Action>
  )
}
