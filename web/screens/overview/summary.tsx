// The overview's tiles, which count the cluster's objects and link to their pages.
import { Boxes, Container, Globe, type LucideIcon, Server } from 'lucide-preact'
import { control } from '../../live/call.ts'
import { containers } from '../../live/containers.ts'
import { usePoll } from '../../live/poll.ts'
import { nodes, problems, services } from '../../live/store.ts'
import { nodeDisplayState } from '../../model/display-state.ts'
import { domainStates, type Tally, tallyOf } from '../../model/tally.ts'
import { Status } from '../../parts/shape.tsx'
import './summary.css'

const ROUTES_PAUSE_MS = 30_000

export function Summary() {
  const { data, error } = usePoll(
    () => control.listRoutes({}),
    () => ROUTES_PAUSE_MS,
  )
  const nodeStates = nodes.value.map(node => nodeDisplayState(node)[0])
  return (
    <ul class="summary" aria-label="Summary">
      <Tile name="Nodes" icon={Server} tally={tallyOf(nodeStates, 'ready')} />
      <Tile
        name="Services"
        icon={Boxes}
        tally={tallyOf(
          services.value.map(({ look }) => look),
          'running',
        )}
      />
      <Tile
        name="Containers"
        icon={Container}
        tally={tallyOf(
          containers.value.map(({ look }) => look),
          'running',
        )}
      />
      <Tile
        name="Domains"
        icon={Globe}
        tally={data && tallyOf(domainStates(data.routes, problems.value), 'routed')}
        error={error}
      />
    </ul>
  )
}

function Tile({
  name,
  icon: Icon,
  tally,
  error = '',
}: {
  readonly name: string
  readonly icon: LucideIcon
  /** Undefined until the objects have been loaded. */
  readonly tally: Tally | undefined
  readonly error?: string
}) {
  return (
    <li>
      <a class="card" href={`#/${name.toLowerCase()}`}>
        <span>{name}</span> <Icon />
        <b>{tally?.total ?? '–'}</b>{' '}
        {tally ? <Status {...tally} /> : <span class="status">{error || 'Loading…'}</span>}
      </a>
    </li>
  )
}
