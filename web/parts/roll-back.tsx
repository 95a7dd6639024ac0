import { Undo2 } from 'lucide-preact'
import type { ChangeTexts } from '../../proto/console.ts'
import type { Revision } from '../../proto/index.ts'
import { shellQuote } from '../../runtime/text.ts'
import { isUndecided, isUnfinished, rollbackTarget } from '../../services/release/deploy-outcome.ts'
import { control, get } from '../live/call.ts'
import { useQuery } from '../live/query.ts'
import { stackOf } from '../model/rights.ts'
import type { ServiceView } from '../model/service.ts'
import { ConfirmDialog, DialogButton } from './action.tsx'
import { Alert } from './alert.tsx'
import { Changes } from './changes.tsx'
import { Loading } from './loading.tsx'
import { DeployNotice, isDeployed } from './deploy-notice.tsx'
import { rollbackCommand } from '../../services/release/rollback-command.ts'
import { STACK_LABEL } from '../../services/project/compose-project.ts'
import { useCheckpoints } from '../live/checkpoints.ts'
import { StackRollback } from './stack-rollback.tsx'

type RollBackProps = Pick<ServiceView, 'service' | 'name'>

export function RollBack({ service, name }: RollBackProps) {
  const stack = (service.watch && service.spec?.annotations?.labels[STACK_LABEL]) || ''
  const list = useCheckpoints(stack, service.meta?.version).data
  const checkpoint = list?.checkpoints.find(({ id }) => id === list.undoIds[service.id])
  return (
    <>
      {checkpoint && (
        <StackRollback label="Roll back with data…" name={stack} checkpoint={checkpoint} />
      )}
      {service.hasPrevious && (
        <DialogButton
          label="Roll back…"
          icon={Undo2}
          dialog={close => <ServiceRollbackDialog service={service} name={name} close={close} />}
        />
      )}
    </>
  )
}

interface RollbackDialogProps extends RollBackProps {
  /** By default, the managers choose the revision. */
  readonly revision?: number
  readonly close: () => void
}

export function ServiceRollbackDialog({ service, name, revision, close }: RollbackDialogProps) {
  const { id, meta } = service
  // The managers reject the rollback if the spec has changed since its plan was made.
  const history = useQuery(
    async () => ({
      specVersion: meta?.specVersion ?? 0,
      revisions: await get(`/api/history/service/${id}`),
    }),
    [meta?.version],
  )
  const target = history.data?.revisions.find(each =>
    revision ? each.number === revision : each.backByDefault,
  )
  const changes = revision ? target?.back : target?.backByDefault
  const to = target ? ` to revision ${target.number}` : ''
  return (
    <ConfirmDialog
      label="Roll back"
      title={`Roll back ${name}${to}`}
      command={`skein service rollback ${revision ? `--to ${revision} ` : ''}${shellQuote(name)}`}
      isIncomplete={!changes}
      close={close}
      run={async () => {
        const specVersion = history.data?.specVersion ?? 0
        await control.updateService({
          id,
          specVersion,
          rollback: true,
          ...(revision && { revision }),
        })
        return `${name}: rolling back${to}`
      }}
    >
      {!history.data &&
        (history.error ? <Alert text={history.error} /> : <Loading what="the plan" />)}
      {history.data && !target && (
        <p>
          No plan is available for this rollback. You can{' '}
          <a href={`#/services/${id}?tab=revisions`} onClick={close}>
            choose a revision
          </a>{' '}
          instead.
        </p>
      )}
      {changes && (
        <RollbackPlan
          changes={changes}
          effect="Tasks that do not match this revision are replaced."
        />
      )}
      {service.filesChangedAtMs ? (
        <p>
          The last deploy also changed files in its volumes. To restore those too, roll the stack
          back instead: <code>{rollbackCommand(service)}</code>
        </p>
      ) : null}
      <DeployNotice objects={[service]} />
    </ConfirmDialog>
  )
}

/** Rolls back a revision that a rollout still holds back, for example as a canary. */
export function RolloutRollbackDialog({ service, name, close }: RollbackDialogProps) {
  const { id, meta } = service
  const stack = stackOf(service)
  const { data, error } = useQuery(
    () =>
      Promise.all([
        get(`/api/history/service/${id}`),
        atomicRollbackTarget(stack, name),
        Promise.resolve(meta?.specVersion),
      ]),
    [meta?.version],
  )
  const [revisions, stackTarget, specVersion = 0] = data ?? []
  const target = revisions?.[0]?.backFromRollout
  const to = target?.number ? ` to revision ${target.number}` : ''
  return (
    <ConfirmDialog
      label="Roll back"
      title={`Roll back ${name}${to}`}
      command={`skein service revert ${shellQuote(name)}`}
      isIncomplete={!data}
      close={close}
      run={async () => {
        await control.decideRollout({ id, promote: false, specVersion })
        return `${name}: rolling back${to}`
      }}
    >
      {!data && (error ? <Alert text={error} /> : <Loading what="the plan" />)}
      {data && !target && (
        <p class="notice wait">
          The service has no earlier revision to return to, so it is left without tasks.
        </p>
      )}
      {target && (
        <RollbackPlan changes={target.changes} effect="The new revision’s tasks are stopped." />
      )}
      {stackTarget && (
        <p class="notice wait">
          The deploy is atomic, so the whole stack {stack} is then rolled back to revision{' '}
          {stackTarget.number}, unless one of its services has been updated since the deploy.
        </p>
      )}
      <DeployNotice objects={[service]} />
    </ConfirmDialog>
  )
}

/** Returns the revision to which the stack is rolled back if the service's rollout fails. */
async function atomicRollbackTarget(stack: string, service: string): Promise<Revision | undefined> {
  if (!isDeployed(stack)) return undefined
  const { revisions } = await control.listStackRevisions({ name: stack })
  const { number = 0, outcome } = revisions.at(-1) ?? {}
  if (!outcome?.atomic || !isUndecided(outcome)) return undefined
  const isAwaited = outcome.services.some(each => each.name === service && isUnfinished(each))
  return isAwaited ? rollbackTarget(revisions, number) : undefined
}

function RollbackPlan({
  changes,
  effect,
}: {
  readonly changes: ChangeTexts
  readonly effect: string
}) {
  return (
    <div class="stack-plan">
      <h3>{changes.masked.length > 0 ? 'Planned changes' : 'No changes'}</h3>
      <Changes changes={changes} isOpen />
      <p class="soft">{effect} Data is not restored.</p>
    </div>
  )
}
