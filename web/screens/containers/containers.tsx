import { Container, Plus } from 'lucide-preact'
import { containers } from '../../live/containers.ts'
import { services } from '../../live/store.ts'
import { count } from '../../model/text.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { LinkButton } from '../../parts/button.tsx'
import { Empty } from '../../parts/empty.tsx'
import { Page } from '../../parts/page.tsx'
import { ContainerTable } from './container-table.tsx'

export function Containers() {
  const views = containers.value
  const running = views.filter(({ look }) => look === 'running').length
  const tasks = services.value.reduce((sum, view) => sum + view.tasks.length, 0)
  return (
    <Page
      title="Containers"
      lead={
        views.length > 0
          ? `${count(views.length, 'container')} · ${running} running`
          : 'Containers that are not part of a service'
      }
      actions={<Create isPrimary />}
    >
      {views.length > 0 ? (
        <ContainerTable views={views} />
      ) : (
        <Empty
          command="docker run --detach --name web --publish 8080:80 nginx"
          icon={Container}
          actions={<Create />}
        >
          Containers from <code>docker run</code> and <code>docker compose up</code> appear here,
          whichever node they run on.{' '}
          {tasks === 0 ? (
            'There are no such containers yet.'
          ) : (
            <>
              The cluster’s {count(tasks, 'other container belongs', 'other containers belong')} to{' '}
              <a href="#/services">services</a>.
            </>
          )}
        </Empty>
      )}
    </Page>
  )
}

function Create({ isPrimary }: { readonly isPrimary?: boolean }) {
  return (
    <Allowed right="deploy" stacks="any">
      <LinkButton href="#/new/containers" icon={Plus} isPrimary={isPrimary}>
        Create container
      </LinkButton>
    </Allowed>
  )
}
