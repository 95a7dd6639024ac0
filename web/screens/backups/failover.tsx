// Dialogs that set a volume's failover policy and start a failover.
import type { Volume } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { failoverState } from '../../../services/backup/failover-state.ts'
import { parseDurationMs } from '../../../services/resource/parse.ts'
import { control } from '../../live/call.ts'
import { commandLine } from '../../model/command-line.ts'
import { Action } from '../../parts/action.tsx'
import { StackNotice } from '../../parts/deploy-notice.tsx'
import { CheckInput, TextInput, useDraft } from '../../parts/inputs.tsx'
import { NodeChoice } from '../volumes/volume-actions.tsx'
import { shortDuration } from './status.ts'
import { titleOf } from '../volumes/volume-parts.tsx'

export function failoverSummary({ failover }: Volume): string {
  return failover ? `After ${shortDuration(failover.afterMs)}` : 'Off'
}

/** Explains why the policy could not be carried out. Renders nothing if it could. */
export function FailoverProblem({ volume }: { readonly volume: Volume }) {
  if (failoverState(volume) !== 'not ready') return null
  return <p class="error">Cannot fail over if its node is lost: {volume.failoverProblem}</p>
}

/** @throws Error that names the field if the text is not a positive duration */
function durationOf(field: string, text: string): number {
  try {
    const ms = parseDurationMs(text)
    if (ms > 0) return ms
  } catch {
    // Reported below, together with the name of the field.
  }
  throw new Error(`${field} must be a duration such as 90s, 2m or 1h (got "${text}")`)
}

export function FailoverPolicyAction({ volume }: { readonly volume: Volume }) {
  const { failover } = volume
  const name = nameOf(volume)
  const { form, fields, reset } = useDraft({
    isOn: true,
    after: failover ? shortDuration(failover.afterMs) : '2m',
    maxAge: failover ? shortDuration(failover.maxAgeMs) : '',
  })
  const [after, maxAge] = [form.after.trim(), form.maxAge.trim()]
  const flags = form.isOn
    ? { '--after': after || 'DURATION', '--max-age': maxAge }
    : { '--off': true }
  return (
    <Action
      label="Failover policy…"
      title={`Failover policy of ${titleOf(volume)}`}
      verb="Save"
      command={commandLine('skein volume failover', flags, name)}
      run={async () => {
        const policy = form.isOn
          ? {
              afterMs: durationOf('the delay', after),
              maxAgeMs: maxAge === '' ? 0 : durationOf('the maximum backup age', maxAge),
            }
          : null
        await control.setVolumeFailover({ id: volume.id, policy })
        reset()
        return `${titleOf(volume)}: automatic failover is ${policy ? 'on' : 'off'}`
      }}
    >
      <StackNotice stack={volume.policyStack} />
      <CheckInput
        label="Fail over automatically"
        hint="Requires scheduled backups to other nodes or to a bucket."
        {...fields.isOn}
      />
      {form.isOn && (
        <>
          <div class="input-pair">
            <TextInput
              label="Delay"
              required
              hint="How long the node must be down. At least 1m."
              {...fields.after}
            />
            <TextInput
              label="Maximum backup age"
              hint="Default: 10m or three backup intervals, whichever is longer."
              {...fields.maxAge}
            />
          </div>
          <p class="callout">
            A failover loses the writes made after the last backup. A node that loses contact with
            the managers for 30 seconds stops the containers that use this volume.
          </p>
        </>
      )}
    </Action>
  )
}

export function FailOverNow({ volume }: { readonly volume: Volume }) {
  const name = nameOf(volume)
  const { form, fields, reset } = useDraft({ node: '', force: false })
  const { node, force } = form
  return (
    <Action
      label="Fail over now…"
      title={`Fail over ${titleOf(volume)}`}
      verb="Fail over"
      isDangerous
      command={commandLine('skein volume failover', { '--to': node, '--force': force }, name)}
      run={async () => {
        await control.failoverVolume({ id: volume.id, toNode: node, force })
        reset()
        return `${titleOf(volume)}: failover started`
      }}
    >
      <p>
        The latest backup is restored on another node, and the volume’s tasks start there. Writes
        made after that backup are lost.
      </p>
      {volume.failoverObstacle !== '' && (
        <p class="callout">Failover is blocked: {volume.failoverObstacle}</p>
      )}
      <NodeChoice label="Node" automatic="Automatic" {...fields.node} />
      <CheckInput
        label="Force"
        hint="Proceed even if the backup is old or the lost node has not confirmed that its containers stopped. Make sure that the node is powered off."
        {...fields.force}
      />
    </Action>
  )
}
