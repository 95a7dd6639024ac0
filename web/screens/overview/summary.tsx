// The overview's tiles, which count the cluster's objects and link to their pages.
import { Boxes, Container, Globe, type LucideIcon, Map as MapIcon, Server } from 'lucide-preact'
import { control } from '../../live/call.ts'
import { containers } from '../../live/containers.ts'
import { usePoll } from '../../live/poll.ts'
import { nodes, problems, services, tables } from '../../live/store.ts'
import { displayStateOf, nodeDisplayState } from '../../model/display-state.ts'
import { routeStates, type Tally, tallyOf } from '../../model/tally.ts'
import { Status } from '../../parts/shape.tsx'
import './summary.css'

const ROUTES_PAUSE_MS = 30_000

export function Summary() {
  const { data, error } = usePoll(
    () => control.listRoutes({}),
    () => ROUTES_PAUSE_MS,
  )
  const nodeStates = nodes.value.map(node => nodeDisplayState(node)[0])
  const serviceStates = services.value.map(({ look }) => look)
  // Like the page's heading, this leaves out the tasks of jobs.
  const taskStates = services.value
    .flatMap(({ mode, tasks }) => (mode === 'job' ? [] : tasks))
    .map(task => displayStateOf(task, tables.node.value.get(task.nodeId)))
  const containerStates = containers.value.map(({ look }) => look)
  return (
    <ul class="summary" aria-label="Summary">
      <Tile name="Nodes" path="/nodes" icon={Server} tally={tallyOf(nodeStates, 'ready')} />
      <Tile
        name="Services"
        path="/services"
        icon={Boxes}
        tally={tallyOf(serviceStates, 'running')}
      />
      <Tile name="Tasks" path="/map" icon={MapIcon} tally={tallyOf(taskStates, 'running')} />
      {containerStates.length > 0 && (
        <Tile
          name="Other containers"
          path="/containers"
          icon={Container}
          tally={tallyOf(containerStates, 'running')}
        />
      )}
      <Tile
        name="Routes"
        path="/routes"
        icon={Globe}
        tally={data && tallyOf(routeStates(data.routes, problems.value), 'serving')}
        error={error}
      />
    </ul>
  )
}

function Tile({
  name,
  path,
  icon: Icon,
  tally,
  error = '',
}: {
  readonly name: string
  readonly path: string
  readonly icon: LucideIcon
  /** Undefined until the objects have been loaded. */
  readonly tally: Tally | undefined
  readonly error?: string
}) {
  return (
    <li>
      <a class="card" href={`#${path}`}>
        <span>{name}</span> <Icon />
        <b>{tally?.total ?? '–'}</b>{' '}
        {tally ? <Status {...tally} /> : <span class="status">{error || 'Loading…'}</span>}
      </a>
    </li>
  )
}
