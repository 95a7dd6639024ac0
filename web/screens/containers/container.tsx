import { Pencil, SquareTerminal } from 'lucide-preact'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { containers } from '../../live/containers.ts'
import { may } from '../../live/permissions.ts'
import { nodeNameOf } from '../../live/store.ts'
import { type ContainerView, containerByReference, projectPath } from '../../model/containers.ts'
import { count } from '../../model/text.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { EnvironmentFix } from '../../parts/fixes.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { ServiceRoutes } from '../../parts/service-routes.tsx'
import { TasksUsage } from '../../parts/usage-of.tsx'
import { Why } from '../../parts/why.tsx'
import { ContainerAction } from './actions.tsx'
import { ContainerLogs } from './container-logs.tsx'
import { ContainerState } from './container-table.tsx'
import { Details, Settings } from './details.tsx'
import { type InspectedContainer, useInspect } from './inspect.ts'
import { appliesTo } from './operations.ts'

const CONTAINERS = ['Containers', '#/containers'] as const

export function ContainerPage({ reference }: { readonly reference: string }) {
  const view = containerByReference(containers.value, reference)
  if (view) return <ExistingContainer key={view.task.id} view={view} />
  return (
    <Page title="Container not found" above={[CONTAINERS]}>
      <p>
        No container has the name or ID <code>{reference}</code>. It may have been removed.
      </p>
    </Page>
  )
}

function ExistingContainer({ view }: { readonly view: ContainerView }) {
  const { name, project, task } = view
  const inspect = useInspect(task)
  return (
    <Page
      title={name}
      above={project === '' ? [CONTAINERS] : [CONTAINERS, [project, `#${projectPath(project)}`]]}
      lead={<ContainerState view={{ ...view, text: capitalize(view.text) }} />}
      actions={<Actions view={view} />}
    >
      <Trouble view={view} inspected={inspect.data} />
      <Details view={view} inspected={inspect.data} />
      {task.containerId !== '' && (
        <>
          {view.look !== 'lost' && <ContainerLogs views={[view]} />}
          {task.container === 'running' && view.look !== 'lost' && <TasksUsage tasks={[task]} />}
          {view.hasRoutes && <ServiceRoutes id={view.id} />}
          <Settings name={name} inspect={inspect} />
        </>
      )}
    </Page>
  )
}

function Actions({ view }: { readonly view: ContainerView }) {
  const { owner, task, id, look } = view
  const views = [view]
  const isStopped = appliesTo('start', view)
  return (
    <>
      <Allowed right="deploy" stacks={[owner]}>
        {isStopped && <ContainerAction operation="start" views={views} isPrimary />}
        <ContainerAction operation="restart" views={views} isPrimary={!isStopped} />
        {!isStopped && <ContainerAction operation="stop" views={views} />}
        {(['pause', 'unpause', 'kill'] as const)
          .filter(operation => appliesTo(operation, view))
          .map(operation => (
            <ContainerAction key={operation} operation={operation} views={views} />
          ))}
      </Allowed>
      {task.container === 'running' && look !== 'lost' && may('exec', owner) && (
        <LinkButton href={`#/shell/${task.id}`} icon={SquareTerminal}>
          Shell
        </LinkButton>
      )}
      <Allowed right="deploy" stacks={[owner]}>
        <LinkButton href={`#/containers/${task.containerId || id}/edit`} icon={Pencil}>
          Edit
        </LinkButton>
        <ContainerAction
          operation="rm"
          views={views}
          onDone={() => (location.hash = '/containers')}
        />
      </Allowed>
    </>
  )
}

/** Explains why the container is not working. Renders nothing if it is running or was stopped. */
function Trouble({
  view: { task, look, health, lastExit, lastLines },
  inspected,
}: {
  readonly view: ContainerView
  readonly inspected: InspectedContainer | undefined
}) {
  if (look === 'lost')
    return (
      <Section title="The container’s node is unreachable">
        <p>
          Node {nodeNameOf(task.nodeId) || task.nodeId} is not connected, so this page shows the
          last known settings. The container cannot be started or stopped until the node reconnects.
        </p>
      </Section>
    )
  if (task.containerId === '')
    return (
      <Section title="The container has not been created yet">
        {task.nodeId === '' ? (
          <Why taskId={task.id} version={task.version} />
        ) : (
          <p>{task.note || `Node ${nodeNameOf(task.nodeId)} is preparing it.`}</p>
        )}
      </Section>
    )
  if (task.crashes > 0)
    return (
      <Section
        title={`The container ${task.container === 'exited' ? 'has used up its restarts' : 'keeps exiting'}`}
        actions={
          task.standalone && (
            <EnvironmentFix
              lines={lastLines}
              href={`#/containers/${task.standalone.id}`}
              stack={task.standalone.owner}
            />
          )
        }
      >
        <p>
          Its restart policy has restarted it {count(task.crashes, 'time')}.
          {lastExit && ` It last ended with ${lastExit}.`}
        </p>
        {lastLines.length > 0 && <pre class="container-output">{lastLines.join('\n')}</pre>}
      </Section>
    )
  if (health !== 'unhealthy') return null
  const probe = inspected?.State.Health?.Log?.at(-1)
  return (
    <Section title="The health check is failing">
      {probe && <p>The last check exited with code {probe.ExitCode}.</p>}
      {probe?.Output && <pre class="container-output">{probe.Output.trim()}</pre>}
    </Section>
  )
}
