import { messageOf } from '../../../runtime/errors.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { projects } from '../../live/containers.ts'
import type { ComposeProjectView } from '../../model/containers.ts'
import { needsAttention } from '../../model/display-state.ts'
import { count } from '../../model/text.ts'
import { Action } from '../../parts/action.tsx'
import { Allowed } from '../../parts/allowed.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { Status } from '../../parts/shape.tsx'
import { showToast } from '../../parts/toast.tsx'
import { WORDING } from './actions.tsx'
import { ContainerLogs } from './container-logs.tsx'
import { ContainerTable } from './container-table.tsx'
import { appliesTo } from './operations.ts'
import { performOnProject } from './perform.ts'

const STACKS = ['Stacks', '#/stacks'] as const

const EFFECTS = {
  start: 'Starts the stopped containers, each after the services that it depends on.',
  restart:
    'Restarts the containers, each after the services that it depends on. Changes to the compose file are not applied.',
  stop: 'Stops the containers, each before the services that it depends on. Files are kept.',
  down: 'Stops and removes the containers, and removes the project’s networks. Volumes are kept. You need the compose file to create the project again.',
} as const

/** The page of a project that was created by `docker compose up`. */
export function ProjectPage({ name }: { readonly name: string }) {
  const project = projects.value.find(each => each.name === name)
  if (!project)
    return (
      <Page title="Compose project not found" above={[STACKS]}>
        <p>
          No container belongs to a project named <code>{name}</code>.
        </p>
      </Page>
    )
  const { containers, look, text } = project
  const mayStart = containers.some(view => !view.isOneOff && appliesTo('start', view))
  const commands =
    look === 'off'
      ? (['start', 'restart', 'stop', 'down'] as const)
      : (['restart', ...(mayStart ? (['start'] as const) : []), 'stop', 'down'] as const)
  // The state of a troubled project starts with a container's name.
  const state = needsAttention(look) ? text : capitalize(text)
  return (
    <Page
      title={name}
      above={[STACKS]}
      lead={
        <Status
          look={look}
          text={`${state} · Compose project with ${count(containers.length, 'container')}`}
        />
      }
      actions={
        <Allowed right="deploy" stacks={containers.map(({ owner }) => owner)}>
          {commands.map(command => (
            <ProjectAction key={command} command={command} project={project} />
          ))}
        </Allowed>
      }
    >
      <Section title="Containers">
        <ContainerTable views={containers} />
      </Section>
      <ContainerLogs views={containers} />
    </Page>
  )
}

function ProjectAction({
  command,
  project,
}: {
  readonly command: keyof typeof EFFECTS
  readonly project: ComposeProjectView
}) {
  const { name, containers, look } = project
  const operation = command === 'down' ? 'rm' : command
  const { verb, done, icon } = WORDING[operation]
  const isRemoval = command === 'down'
  return (
    <Action
      label={`${verb}…`}
      title={`${verb} ${name}`}
      icon={icon}
      isPrimary={command === (look === 'off' ? 'start' : 'restart')}
      isDangerous={isRemoval}
      disabled={
        !isRemoval && !containers.some(view => !view.isOneOff && appliesTo(operation, view))
      }
      command={`docker compose --project-name ${shellQuote(name)} ${command}${isRemoval ? ' --remove-orphans' : ''}`}
      run={async () => {
        await performOnProject(command, project).catch((error: unknown) => {
          // The dialog closes with the last container, before the networks are removed.
          if (isRemoval) showToast(`${name}: ${messageOf(error)}`)
          throw error
        })
        if (isRemoval) location.hash = '/stacks'
        return `${name}: ${done}`
      }}
    >
      <p>{EFFECTS[command]}</p>
    </Action>
  )
}
