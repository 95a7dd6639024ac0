// The card that plans an edit and then deploys it.
import { ListChecks, Rocket } from 'lucide-preact'
import { useState } from 'preact/hooks'
import type { DeployStackResponse } from '../../../proto/index.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { STACK_STATES } from '../../../services/format/deploy-verdict.ts'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import { deploy } from '../../live/call.ts'
import { isStalePlan, STALE_PLAN } from '../../live/plan.ts'
import { Alert } from '../../parts/alert.tsx'
import { Button } from '../../parts/button.tsx'
import { Command } from '../../parts/command.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Section } from '../../parts/section.tsx'
import { showToast } from '../../parts/toast.tsx'
import { type StackEdit, deployCommand } from './edit.ts'
import { Plan } from '../../parts/plan.tsx'
import { Errors } from './errors.tsx'
import { ImageSource } from './image-source.tsx'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { takesCheckpoint } from '../../../services/format/checkpoint.ts'

export function Deploy({
  edit,
  change,
  isNew,
  goTo,
  leave,
  reload,
}: {
  readonly edit: StackEdit
  readonly change: (changes: Partial<StackEdit>) => void
  readonly isNew: boolean
  readonly goTo: (line: number, column: number) => void
  readonly leave: (path: string) => void
  readonly reload: () => void
}) {
  const [planned, setPlanned] = useState<{ edit: StackEdit; plan: DeployStackResponse }>()
  const [error, setError] = useState('')
  const [isBusy, setBusy] = useState(false)
  // The option stays after a checkpoint has failed, which discards the plan.
  const [maySkip, setMaySkip] = useState(false)
  // A plan is valid only for the edit that it was made for.
  const plan = planned?.edit === edit ? planned.plan : undefined
  const [isReplanned, setReplanned] = useState(false)
  // The user may agree to overwrite one version of the stack, but no later one.
  const [overwritten, setOverwritten] = useState('')
  const version = plan?.stackVersion
  const isOutdated = !!version && !!edit.stackVersion && version !== edit.stackVersion
  const mayDeploy = !!plan && (!isOutdated || overwritten === version)
  const submit = async (dryRun: boolean, wasStale = false): Promise<void> => {
    setBusy(true)
    setReplanned(wasStale)
    setError('')
    try {
      const planToken = (!dryRun && plan?.planToken) || ''
      const response = await deploy({ ...edit, name: edit.name.trim(), dryRun, planToken })
      if (takesCheckpoint(response.checkpoint)) setMaySkip(true)
      if (dryRun) return setPlanned({ edit, plan: response })
      const name = response.services[0]?.spec?.annotations?.labels[STACK_LABEL] ?? edit.name
      const revision = response.revision || response.unsettledRevision
      showToast(`${name} ${STACK_STATES.deploying}`)
      leave(`/stacks/${name}${revision ? `?deploy=${revision}` : ''}`)
    } catch (thrown) {
      setPlanned(undefined)
      if (isStalePlan(thrown)) await submit(true, true)
      else setError(messageOf(thrown))
    } finally {
      setBusy(false)
    }
  }
  return (
    <Section title="Review and deploy">
      <div class="beside">
        {isNew && (
          <label>
            Stack name
            <input
              value={edit.name}
              placeholder="From name: in the file"
              spellcheck={false}
              onInput={event => change({ name: event.currentTarget.value })}
            />
          </label>
        )}
        <ImageSource edit={edit} change={change} />
        <label class="check">
          <input
            type="checkbox"
            checked={edit.prune}
            onChange={() => change({ prune: !edit.prune })}
          />
          Remove objects that are no longer in the file
        </label>
        {!isNew && (
          <label class="check">
            <input
              type="checkbox"
              checked={edit.ignoreMigrationErrors === true}
              onChange={() => change({ ignoreMigrationErrors: !edit.ignoreMigrationErrors })}
            />
            Continue if a migration or hook fails
          </label>
        )}
        <label class="check">
          <input
            type="checkbox"
            checked={edit.force === true}
            onChange={() => change({ force: !edit.force })}
          />
          Force a change that is rejected to protect data
          {edit.imagesFrom && ', or images that are rejected'}
        </label>
        {maySkip && (
          <label class="check">
            <input
              type="checkbox"
              checked={edit.skipCheckpoint === true}
              onChange={() => change({ skipCheckpoint: !edit.skipCheckpoint })}
            />
            Deploy without a checkpoint
          </label>
        )}
        <div class="buttons">
          <Button
            icon={ListChecks}
            isPrimary={!plan}
            disabled={isBusy}
            onClick={() => void submit(true)}
          >
            Plan
          </Button>
          <Button
            icon={Rocket}
            isPrimary={!!plan}
            disabled={isBusy || !mayDeploy}
            onClick={() => void submit(false)}
          >
            Deploy
          </Button>
        </div>
        {isBusy && !plan && <Loading what="the plan" />}
        {isBusy && takesCheckpoint(plan?.checkpoint) && (
          <p role="status">Taking a checkpoint. Keep this page open until the deploy has begun.</p>
        )}
        {error !== '' && <Errors text={error} go={goTo} />}
        {isNew && plan?.stack && (
          <p class="notice wait">
            The stack {nameOf(plan.stack)} already exists. Deploying updates it, and replaces its
            compose file and variables.
          </p>
        )}
        {plan && isReplanned && <Alert text={STALE_PLAN} />}
        {isOutdated && (
          <div class="notice wait beside" role="status">
            <p>
              <b>The stack has changed since you loaded this file.</b> Deploying the file undoes any
              changes that it does not contain.
            </p>
            <label class="check">
              <input
                type="checkbox"
                checked={mayDeploy}
                onChange={() => setOverwritten(mayDeploy ? '' : version)}
              />
              Overwrite those changes
            </label>
            <div class="buttons">
              <Button onClick={reload}>Load the current file</Button>
            </div>
          </div>
        )}
        {plan && <Plan plan={plan} />}
        <Command line={deployCommand(edit)} />
      </div>
    </Section>
  )
}
