import { Plus } from 'lucide-preact'
import { stackOf } from '../../model/rights.ts'
import type { ServiceView } from '../../model/service.ts'
import { shortImage } from '../../model/text.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { Facts } from '../../parts/facts.tsx'
import { CodeName } from '../../parts/name.tsx'
import { PortLinks } from '../../parts/port-links.tsx'
import { Strip } from '../../parts/strip.tsx'
import { Ago } from '../../parts/time.tsx'
import { TaskState } from '../../../proto/index.ts'
import { hasFailedRevision } from '../../../services/release/working-revision.ts'
import './services.css'

/** The card at the top of a service's page. */
export function ServiceSummary({ view }: { readonly view: ServiceView }) {
  const { service, mode, running, wanted, tasks } = view
  const taskCount = (
    <>
      <span class="figure">
        {running} of {wanted} {mode === 'job' ? 'finished' : 'running'}
      </span>
      {tasks.length > 0 && <Strip tasks={tasks} />}
    </>
  )
  return (
    <section class="service-summary" aria-label="Summary">
      <Facts
        facts={[
          [mode === 'global' ? 'Tasks (one per node)' : 'Tasks', taskCount],
          ['Image', <CodeName key="image" name={imageOf(view)} />],
          ['Routes and ports', mode !== 'job' && <Addresses key="addresses" view={view} />],
          ['Last change', <Ago key="changed" atMs={service.meta?.updatedAtMs ?? 0} />],
        ]}
      />
    </section>
  )
}

function Addresses({ view }: { readonly view: ServiceView }) {
  const { id, service } = view
  const isPublished = Boolean(service.endpoint?.ports.length || service.spec?.routes.length)
  return (
    <>
      {isPublished ? <ServiceLinks view={view} /> : <span class="soft">Not published</span>}
      <Allowed right="deploy" stacks={[stackOf(service)]}>
        <LinkButton href={`#/services/${id}/edit?section=routes`} icon={Plus}>
          Add route
        </LinkButton>
      </Allowed>
    </>
  )
}

export function ServiceLinks({
  view: { service, tasks },
  max = Infinity,
}: {
  readonly view: ServiceView
  readonly max?: number
}) {
  const nodeIds = tasks.filter(({ state }) => state === TaskState.RUNNING).map(task => task.nodeId)
  const { endpoint, spec } = service
  return <PortLinks ports={endpoint?.ports} routes={spec?.routes} nodeIds={nodeIds} max={max} />
}

/** After a failed update, the spec's image may not be the one that runs. */
export function imageOf({ service, tasks }: ServiceView): string {
  const running = hasFailedRevision(service)
    ? tasks.filter(({ state }) => state === TaskState.RUNNING)
    : []
  const images = new Set(running.map(({ image }) => shortImage(image)))
  return [...images].join(', ') || shortImage(service.spec?.task?.container?.image ?? '')
}
