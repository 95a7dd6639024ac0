import { Pause as PauseIcon, Play, RotateCw, Scaling, Trash2 } from 'lucide-preact'
import { shellQuote } from '../../../runtime/text.ts'
import { isPaused, isRollback, isUpdating } from '../../../services/release/update.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { control } from '../../live/call.ts'
import { scale } from '../../live/edit.ts'
import type { ServiceView } from '../../model/service.ts'
import { count } from '../../model/text.ts'
import { Action, RemoveAction } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import { DeployNotice } from '../../parts/deploy-notice.tsx'
import { desiredReplicas } from '../../../services/service/service.ts'

export function Scale({ views }: { readonly views: readonly ServiceView[] }) {
  const scalable = views.filter(({ mode }) => mode === 'replicated')
  const [typed, setReplicas] = useDialogState<number | undefined>(undefined)
  const { spec, scaling } = scalable[0]?.service ?? {}
  const replicas = typed ?? (spec && desiredReplicas(spec, scaling)) ?? 1
  if (scalable.length === 0) return null
  const names = namesOf(scalable)
  return (
    <Action
      label="Scale…"
      icon={Scaling}
      title={`Scale ${names}`}
      command={`skein service scale ${scalable.map(({ name }) => `${shellQuote(name)}=${replicas}`).join(' ')}`}
      run={async () => {
        for (const { service } of scalable) await scale(service, replicas)
        return `${names}: ${count(replicas, 'task')}`
      }}
    >
      <label>
        Number of tasks
        <input
          type="number"
          min="0"
          max="100000"
          required
          value={replicas}
          onInput={event => setReplicas(event.currentTarget.valueAsNumber || 0)}
        />
      </label>
      {scalable.some(({ service }) => service.spec?.autoscale) && (
        <p>This suspends autoscaling until you resume it or deploy again.</p>
      )}
      <DeployNotice objects={scalable.map(({ service }) => service)} />
    </Action>
  )
}

export function Restart({ views }: { readonly views: readonly ServiceView[] }) {
  const restartable = views.filter(({ mode, service }) => mode !== 'job' && !service.stopped)
  if (restartable.length === 0) return null
  const names = namesOf(restartable)
  return (
    <Action
      label="Restart…"
      icon={RotateCw}
      title={`Restart ${names}`}
      command={`skein restart ${restartable.map(({ name }) => shellQuote(name)).join(' ')}`}
      run={async () => {
        for (const { id } of restartable) await control.restartService({ id })
        return `${names}: restarting`
      }}
    >
      <p>All tasks will be replaced according to the service’s update policy.</p>
    </Action>
  )
}

/** Pauses the update in progress, or resumes a paused one. */
export function Pause({ service, name }: Pick<ServiceView, 'service' | 'name'>) {
  const paused = isPaused(service)
  if (!paused && !isUpdating(service)) return null
  const verb = paused ? 'resume' : 'pause'
  const what = isRollback(service) ? 'rollback' : 'update'
  return (
    <Action
      label={`${capitalize(verb)}…`}
      icon={paused ? Play : PauseIcon}
      title={`${capitalize(verb)} the ${what} of ${name}`}
      command={`skein service ${verb} ${shellQuote(name)}`}
      run={async () => {
        await control.pauseUpdate({ id: service.id, paused: !paused })
        return `${name}: ${what} ${paused ? 'resumed' : 'paused'}`
      }}
    >
      <p>
        {paused
          ? `The remaining tasks will be replaced according to the service’s ${what} policy.`
          : 'No more tasks will be replaced until you resume. Failed tasks are still restarted.'}
      </p>
    </Action>
  )
}

export function Remove({
  views,
  then,
}: {
  readonly views: readonly ServiceView[]
  readonly then?: () => void
}) {
  const names = namesOf(views)
  return (
    <RemoveAction
      name={names}
      icon={Trash2}
      command={`skein service rm ${views.map(({ name }) => shellQuote(name)).join(' ')}`}
      remove={async () => {
        for (const { id } of views) await control.removeService({ id })
        then?.()
      }}
    >
      <p>
        All tasks will be stopped. Named volumes, networks, secrets and configs are not removed.
        Anonymous volumes with data are set aside, and a new service does not use them. Those of
        scheduled jobs, and of jobs outside a stack, are deleted.
      </p>
      <DeployNotice objects={views.map(({ service }) => service)} />
    </RemoveAction>
  )
}

function namesOf(views: readonly ServiceView[]): string {
  return views.length === 1 ? (views[0]?.name ?? '') : count(views.length, 'service')
}
