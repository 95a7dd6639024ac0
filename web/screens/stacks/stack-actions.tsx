import { Pencil, Play, RotateCw, ScrollText, Square, Trash2 } from 'lucide-preact'
import { shellQuote } from '../../../runtime/text.ts'
import { control } from '../../live/call.ts'
import { isSealedCopy } from '../../live/copies.ts'
import { may } from '../../live/permissions.ts'
import { STACK_TARGET, logsPath } from '../../model/moment.ts'
import { count } from '../../model/text.ts'
import { Action } from '../../parts/action.tsx'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { CloneStack } from './clone.tsx'
import type { StackView } from './stack-state.tsx'

export function StackActions({
  name,
  services: own,
  isRollingBack,
}: StackView & { readonly isRollingBack: boolean | undefined }) {
  const logs = `#${logsPath([STACK_TARGET + name])}`
  const isStopped = own.some(({ service }) => service.stopped)
  return (
    <>
      <Allowed right="deploy" stacks={[name]}>
        <LinkButton href={`#/stacks/${name}/edit`} icon={Pencil} isPrimary={!isStopped}>
          Edit
        </LinkButton>
        {isStopped && !isRollingBack && <StartStack name={name} />}
        {!isStopped && <RestartStack name={name} />}
        {own.some(({ service }) => !service.stopped && !service.oneOff) && (
          <StopStack name={name} />
        )}
        {may('secrets', name) && <CloneStack name={name} services={own} />}
      </Allowed>
      <Allowed right="logs" stacks={[name]}>
        <LinkButton href={logs} icon={ScrollText}>
          Logs
        </LinkButton>
      </Allowed>
      <Allowed right="deploy" stacks={[name]}>
        <RemoveStack name={name} services={own} />
      </Allowed>
    </>
  )
}

export function RemoveStack({ name, services: own }: StackView) {
  return (
    <Action
      label="Remove…"
      title={`Remove ${name}`}
      icon={Trash2}
      isDangerous
      command={`skein stack rm ${shellQuote(name)}`}
      run={async () => {
        await control.removeStack({ name })
        location.hash = '/stacks'
        return `${name}: removing`
      }}
    >
      <p>
        {count(own.length, 'service')} will be removed, along with the stack’s tasks, networks,
        secrets, configs and stored compose file.
      </p>
      {isSealedCopy(name) ? (
        <p class="notice wait">
          It is a sealed copy, so its data is deleted too. Its source is not changed.
        </p>
      ) : (
        <p>Volumes are kept.</p>
      )}
    </Action>
  )
}

function RestartStack({ name }: Pick<StackView, 'name'>) {
  return (
    <Action
      label="Restart…"
      title={`Restart ${name}`}
      icon={RotateCw}
      command={`skein restart ${shellQuote(name)}`}
      run={async () => {
        const { services } = await control.restartStack({ name })
        return `${name}: restarting ${count(services.length, 'service')}`
      }}
    >
      <p>Tasks are replaced in a rolling update, with the same images. Jobs do not run again.</p>
    </Action>
  )
}

function StopStack({ name }: Pick<StackView, 'name'>) {
  return (
    <Action
      label="Stop…"
      title={`Stop ${name}`}
      icon={Square}
      command={`skein stack stop ${shellQuote(name)}`}
      run={async () => {
        await control.stopStack({ name })
        return `${name}: stopping`
      }}
    >
      <p>
        All tasks and scheduled jobs stop, and the application is unavailable until you start or
        deploy the stack. Its data, routes and settings are kept.
      </p>
    </Action>
  )
}

function StartStack({ name }: Pick<StackView, 'name'>) {
  return (
    <Action
      label="Start…"
      title={`Start ${name}`}
      icon={Play}
      isPrimary
      command={`skein stack start ${shellQuote(name)}`}
      run={async () => {
        await control.startStack({ name })
        return `${name}: starting`
      }}
    >
      <p>The services start in dependency order, on the nodes that have their data.</p>
    </Action>
  )
}
