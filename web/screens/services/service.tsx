import { History, Pencil, ScrollText, SquareTerminal } from 'lucide-preact'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { isRolloutHeld } from '../../../services/release/rollout.ts'
import { watchText } from '../../../services/release/watch-text.ts'
import { useDays } from '../../live/day.ts'
import { allProblems, now, services, tasksByService, taskTitle } from '../../live/store.ts'
import { eventsPath } from '../../model/moment.ts'
import { stackOf } from '../../model/rights.ts'
import type { ServiceView } from '../../model/service.ts'
import { currentFailure, pendingTask } from '../../model/trouble.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { DayKey, WholeDay } from '../../parts/day.tsx'
import { LastLines } from '../../parts/last-lines.tsx'
import { Page } from '../../parts/page.tsx'
import { ProblemList } from '../../parts/problems.tsx'
import { Revisions } from '../../parts/revisions.tsx'
import { Section } from '../../parts/section.tsx'
import { ServiceRoutes } from '../../parts/service-routes.tsx'
import { Status } from '../../parts/shape.tsx'
import { type Tab, Tabs } from '../../parts/tabs.tsx'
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

interface ViewProps {
  readonly view: ServiceView
}

const TABS: readonly Tab<ViewProps>[] = [
  ['Status', StatusTab],
  ['Routes', RoutesTab],
  ['Usage', ({ view }) => <ServiceUsage id={view.id} />],
  ['Revisions', RevisionsTab],
  ['Activity', ActivityTab],
  ['Settings', ({ view }) => <ServiceSettings service={view.service} />],
]

export function ServicePage({ id }: { readonly id: string }) {
  const view =
    services.value.find(each => each.id === id) ?? services.value.find(each => each.name === id)
  if (!view)
    return (
      <Page title="Service not found" above={ABOVE}>
        <p>This service was removed or never existed.</p>
      </Page>
    )
  const { service, name, stack, look, text, detail } = view
  const found = allProblems.value.filter(problem => problem.id === view.id)
  const isExplainedBelow = found.length > 0 || (isRolloutHeld(service) && look !== 'failed')
  const watch = watchText(service, now.value)
  return (
    <Page
      title={name}
      above={stack === '' ? ABOVE : [...ABOVE, [stack, `#/stacks/${stack}`]]}
      lead={<Status look={look} text={capitalize(isExplainedBelow ? text : detail)} />}
      actions={<Actions view={view} />}
    >
      {found.length > 0 && <ProblemList all={found} hasFixes={false} />}
      {watch !== '' && <p class="notice wait">{capitalize(watch)}.</p>}
      <Tabs tabs={TABS} props={{ view }} />
    </Page>
  )
}

/** The cards that offer a fix or a decision come first. */
function StatusTab({ view }: ViewProps) {
  const { service, name } = view
  const all = tasksByService.value.get(service.id) ?? []
  const pending = pendingTask(view)
  const failed = currentFailure(view, all, now.value)
  return (
    <>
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
      <Rollout service={service} name={name} />
      <ServiceSummary view={view} />
      <Autoscaling service={service} name={name} />
      <Runs service={service} name={name} />
      <CurrentTasks view={view} all={all} />
    </>
  )
}

function RoutesTab({ view: { id, service } }: ViewProps) {
  if (service.spec?.routes.length) return <ServiceRoutes id={id} />
  return <p class="card">This service has no routes.</p>
}

function RevisionsTab({ view: { id, name, service, detail } }: ViewProps) {
  const at = `${service.meta?.specVersion} ${service.rollout?.pause ? detail : ''}`
  return <Revisions of="service" id={id} name={name} stack={stackOf(service)} at={at} />
}

function Actions({ view }: ViewProps) {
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
        {/* While a rollout holds the new revision back, its card has this button. */}
        {!isRolloutHeld(service) && <RollBack service={service} name={name} />}
        <Remove views={[view]} then={() => (location.hash = '/services')} />
      </Allowed>
    </>
  )
}

function ActivityTab({ view }: ViewProps) {
  useDays()
  const actions = (
    <>
      <DayKey />
      <LinkButton href={`#${eventsPath(undefined, view.name)}`} icon={History}>
        Events
      </LinkButton>
    </>
  )
  return (
    <>
      <Section title="Last 24 hours" actions={actions}>
        <WholeDay view={view} />
      </Section>
      <TaskHistory all={tasksByService.value.get(view.id) ?? []} />
    </>
  )
}
