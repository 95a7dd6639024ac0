import { History, Pencil, ScrollText, SquareTerminal } from 'lucide-preact'
import { capitalize } from '../../../services/model/enum-names.ts'
import { isRolloutHeld } from '../../../services/model/rollout.ts'
import { watchText } from '../../../services/model/watch-text.ts'
import { useDays } from '../../live/day.ts'
import { now, services, tasksByService, taskTitle } from '../../live/store.ts'
import { eventsPath } from '../../model/moment.ts'
import { stackOf } from '../../model/rights.ts'
import type { ServiceView } from '../../model/service.ts'
import { currentFailure, pendingTask } from '../../model/trouble.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { DayKey, WholeDay } from '../../parts/day.tsx'
import { LastLines } from '../../parts/last-lines.tsx'
import { Page } from '../../parts/page.tsx'
import { Revisions } from '../../parts/revisions.tsx'
import { Section } from '../../parts/section.tsx'
import { ServiceRoutes } from '../../parts/service-routes.tsx'
import { Status } from '../../parts/shape.tsx'
import { ServiceUsage } from '../../parts/usage-of.tsx'
import { Why } from '../../parts/why.tsx'
import { Autoscaling } from './autoscaling.tsx'
import { Rollout } from './rollout.tsx'
import { Runs } from './runs.tsx'
import { Remove, Restart, Scale } from './service-actions.tsx'
import { ServiceSettings } from './settings.tsx'
import { ServiceSummary } from './summary.tsx'
import { CurrentTasks, TaskHistory } from './task-tables.tsx'
import { RollBack } from '../../parts/roll-back.tsx'

const ABOVE = [['Services', '#/services']] as const

export function ServicePage({ id }: { readonly id: string }) {
  useDays()
  const view =
    services.value.find(each => each.id === id) ?? services.value.find(each => each.name === id)
  if (!view)
    return (
      <Page title="Service not found" above={ABOVE}>
        <p>This service was removed or never existed.</p>
      </Page>
    )
  const { service, name, stack, look, text, detail } = view
  const all = tasksByService.value.get(service.id) ?? []
  const pending = pendingTask(view)
  const failed = currentFailure(view, all, now.value)
  const isCrashing = failed !== undefined && view.tasks.some(({ crashes }) => crashes > 0)
  const isExplainedBelow =
    pending !== undefined || isCrashing || (isRolloutHeld(service) && look !== 'failed')
  const isUpdateFailing = look === 'failed' && Boolean(service.watch)
  const status = isExplainedBelow && !isUpdateFailing ? text : detail
  const watch = watchText(service, now.value)
  return (
    <Page
      title={name}
      above={stack === '' ? ABOVE : [...ABOVE, [stack, `#/stacks/${stack}`]]}
      lead={<Status look={look} text={capitalize(status)} />}
      actions={<Actions view={view} />}
    >
      {watch !== '' && <p class="notice wait">{capitalize(watch)}.</p>}
      {pending && (
        <Section title={`Why ${taskTitle(pending)} is pending`}>
          <Why taskId={pending.id} version={pending.version} />
        </Section>
      )}
      {failed && (
        <LastLines
          taskId={failed.id}
          version={failed.version}
          title={`Last log lines of ${taskTitle(failed)}`}
        />
      )}
      <ServiceSummary view={view} />
      <Rollout service={service} name={name} />
      <Autoscaling service={service} name={name} />
      <Runs service={service} name={name} />
      <CurrentTasks view={view} all={all} />
      {Boolean(service.spec?.routes.length) && <ServiceRoutes id={service.id} />}
      <ServiceUsage id={service.id} />
      <Activity view={view} />
      <ServiceSettings service={service} />
      <Revisions
        of="service"
        id={service.id}
        name={name}
        stack={stackOf(service)}
        at={`${service.meta?.specVersion} ${service.rollout?.pause ? detail : ''}`}
      />
      <TaskHistory all={all} />
    </Page>
  )
}

function Actions({ view }: { readonly view: ServiceView }) {
  const { id, service, name } = view
  const stacks = [stackOf(service)]
  return (
    <>
      <Allowed right="deploy" stacks={stacks}>
        <LinkButton href={`#/services/${id}/edit`} icon={Pencil} isPrimary>
          Edit
        </LinkButton>
      </Allowed>
      <Allowed right="logs" stacks={stacks}>
        <LinkButton href={`#/logs/${encodeURIComponent(name)}`} icon={ScrollText}>
          Logs
        </LinkButton>
      </Allowed>
      <Allowed right="exec" stacks={stacks}>
        <LinkButton href={`#/shell/service/${id}`} icon={SquareTerminal}>
          Shell
        </LinkButton>
      </Allowed>
      <Allowed right="deploy" stacks={stacks}>
        <Scale views={[view]} />
        <Restart views={[view]} />
        <RollBack service={service} name={name} />
        <Remove views={[view]} then={() => (location.hash = '/services')} />
      </Allowed>
    </>
  )
}

function Activity({ view }: { readonly view: ServiceView }) {
  const actions = (
    <>
      <DayKey />
      <LinkButton href={`#${eventsPath(undefined, view.name)}`} icon={History}>
        Events
      </LinkButton>
    </>
  )
  return (
    <Section title="Last 24 hours" actions={actions}>
      <WholeDay view={view} />
    </Section>
  )
}
