import { useEffect } from 'preact/hooks'
import { Redirect, Route, Router, Switch } from 'wouter-preact'
import { usePath } from './live/location.ts'
import { loadProblems } from './live/problems.ts'
import { repeat } from './live/repeat.ts'
import { currentUser, refreshUser } from './live/session.ts'
import { isLoaded, connection, tables } from './live/store.ts'
import { Frame } from './parts/frame.tsx'
import { LOADING_PAGE, lazy } from './parts/lazy.tsx'
import { Loading } from './parts/loading.tsx'
import { Page } from './parts/page.tsx'
import { Login } from './screens/access/login.tsx'
import { Overview } from './screens/overview/overview.tsx'

const MapPage = lazy(() => import('./screens/overview/map.tsx').then(screen => screen.MapPage))
const Services = lazy(() =>
  import('./screens/services/services.tsx').then(screen => screen.Services),
)
const ServicePage = lazy(() =>
  import('./screens/services/service.tsx').then(screen => screen.ServicePage),
)
const NewContainer = lazy(() =>
  import('./screens/form/container.tsx').then(screen => screen.NewContainer),
)
const EditContainer = lazy(() =>
  import('./screens/form/container.tsx').then(screen => screen.EditContainer),
)
const NewService = lazy(() =>
  import('./screens/form/service.tsx').then(screen => screen.NewService),
)
const EditService = lazy(() =>
  import('./screens/form/service.tsx').then(screen => screen.EditService),
)
const TaskPage = lazy(() => import('./screens/services/task.tsx').then(screen => screen.TaskPage))
const Stacks = lazy(() => import('./screens/stacks/stacks.tsx').then(screen => screen.Stacks))
const StackPage = lazy(() => import('./screens/stacks/stack.tsx').then(screen => screen.StackPage))
const Editor = lazy(() => import('./screens/stacks/editor.tsx').then(screen => screen.Editor))
const RoutesPage = lazy(() =>
  import('./screens/routes/routes.tsx').then(screen => screen.RoutesPage),
)
const RequestsPage = lazy(() =>
  import('./screens/routes/requests.tsx').then(screen => screen.RequestsPage),
)
const Logs = lazy(() => import('./screens/logs/logs.tsx').then(screen => screen.Logs))
const Containers = lazy(() =>
  import('./screens/containers/containers.tsx').then(screen => screen.Containers),
)
const ContainerPage = lazy(() =>
  import('./screens/containers/container.tsx').then(screen => screen.ContainerPage),
)
const ProjectPage = lazy(() =>
  import('./screens/containers/project.tsx').then(screen => screen.ProjectPage),
)
const Shell = lazy(() => import('./screens/shell/shell.tsx').then(screen => screen.Shell))
const ServiceShell = lazy(() =>
  import('./screens/shell/shell.tsx').then(screen => screen.ServiceShell),
)
const Nodes = lazy(() => import('./screens/nodes/nodes.tsx').then(screen => screen.Nodes))
const NodePage = lazy(() => import('./screens/nodes/node.tsx').then(screen => screen.NodePage))
const Networks = lazy(() => import('./screens/networks.tsx').then(screen => screen.Networks))
const Volumes = lazy(() => import('./screens/volumes/volumes.tsx').then(screen => screen.Volumes))
const VolumePage = lazy(() =>
  import('./screens/volumes/volume.tsx').then(screen => screen.VolumePage),
)
const Backups = lazy(() => import('./screens/backups/backups.tsx').then(screen => screen.Backups))
const Images = lazy(() => import('./screens/images/images.tsx').then(screen => screen.Images))
const Secrets = lazy(() => import('./screens/secrets.tsx').then(screen => screen.Secrets))
const Events = lazy(() => import('./screens/events.tsx').then(screen => screen.Events))
const Alerts = lazy(() => import('./screens/alerts/alerts.tsx').then(screen => screen.AlertsPage))
const Managers = lazy(() => import('./screens/nodes/managers.tsx').then(screen => screen.Managers))
const Audit = lazy(() => import('./screens/access/audit.tsx').then(screen => screen.Audit))
const Account = lazy(() => import('./screens/access/account.tsx').then(screen => screen.Account))
const UsersPage = lazy(() => import('./screens/access/users.tsx').then(screen => screen.UsersPage))

export function App() {
  if (currentUser.value === undefined) return LOADING_PAGE
  if (currentUser.value === null || connection.value.state === 'closed') return <Login />
  return (
    <Router hook={usePath}>
      <Frame>
        <Pages />
      </Frame>
    </Router>
  )
}

/** The task of a standalone container has no page of its own. */
function TaskOrContainer({ id }: { readonly id: string }) {
  const container = tables.task.value.get(id)?.standalone
  return container ? <Redirect to={`/containers/${container.id}`} replace /> : <TaskPage id={id} />
}

function Pages() {
  const [place] = usePath()
  useEffect(() => repeat(loadProblems), [])
  useEffect(() => repeat(refreshUser), [])
  useEffect(() => scrollTo(0, 0), [place])
  if (!isLoaded.value)
    return (
      <Page
        title={connection.value.state === 'lost' ? 'The manager is not responding' : 'Connecting…'}
      >
        <Loading what="the cluster’s state" />
      </Page>
    )
  // A fixed path must not be one that the name of an object can produce, such as `/stacks/new`.
  return (
    <Switch>
      <Route path="/" component={Overview} />
      <Route path="/map" component={MapPage} />
      <Route path="/new/services" component={NewService} />
      <Route path="/new/containers" component={NewContainer} />
      <Route path="/new/stacks">
        <Editor />
      </Route>
      <Route path="/services" component={Services} />
      <Route path="/services/:id/edit">{({ id }) => <EditService key={id} id={id} />}</Route>
      <Route path="/services/:id">{({ id }) => <ServicePage key={id} id={id} />}</Route>
      <Route path="/tasks/:id">{({ id }) => <TaskOrContainer key={id} id={id} />}</Route>
      <Route path="/containers" component={Containers} />
      <Route path="/containers/:id/edit">
        {({ id }) => <EditContainer key={id} reference={id} />}
      </Route>
      <Route path="/containers/:id">{({ id }) => <ContainerPage key={id} reference={id} />}</Route>
      <Route path="/projects/:name">{({ name }) => <ProjectPage key={name} name={name} />}</Route>
      <Route path="/stacks" component={Stacks} />
      <Route path="/stacks/:name/edit">{({ name }) => <Editor key={name} stack={name} />}</Route>
      <Route path="/stacks/:name">{({ name }) => <StackPage key={name} name={name} />}</Route>
      <Route path="/routes" component={RoutesPage} />
      <Route path="/routes/requests" component={RequestsPage} />
      <Route path="/logs">
        <Logs />
      </Route>
      <Route path="/logs/:of/:at?">{({ of, at }) => <Logs of={of} at={at} />}</Route>
      <Route path="/shell/service/:id">{({ id }) => <ServiceShell key={id} id={id} />}</Route>
      <Route path="/shell/:id">{({ id }) => <Shell key={id} id={id} />}</Route>
      <Route path="/nodes" component={Nodes} />
      <Route path="/nodes/:id">{({ id }) => <NodePage key={id} id={id} />}</Route>
      <Route path="/networks" component={Networks} />
      <Route path="/volumes" component={Volumes} />
      <Route path="/volumes/:name">{({ name }) => <VolumePage key={name} name={name} />}</Route>
      <Route path="/backups" component={Backups} />
      <Route path="/images" component={Images} />
      <Route path="/secrets" component={Secrets} />
      <Route path="/events/:at?/:of?">{({ at, of }) => <Events at={at} of={of} />}</Route>
      <Route path="/alerts" component={Alerts} />
      <Route path="/account" component={Account} />
      <Route path="/people" component={UsersPage} />
      <Route path="/audit" component={Audit} />
      <Route path="/managers" component={Managers} />
      <Route>
        <Page title="Page not found">
          <p class="card">
            The console has no page at this address. <a href="#/">Go to the overview</a>
          </p>
        </Page>
      </Route>
    </Switch>
  )
}
