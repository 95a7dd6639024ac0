// Streams the local engine's events, with the labels and networks that the other responses show.
import type { Network } from '../../../../proto/index.ts'
import { textLines } from '../../../../runtime/text-lines.ts'
import {
  type ContainerLabels,
  matchesSwarmLabels,
} from '../../../../services/docker/containers/labels.ts'
import { withEventAttributes } from '../../../../services/docker/engine-event.ts'
import type { DockerFilters } from '../../../../services/docker/filters.ts'
import { driverOf } from '../../../../services/docker/swarm/write-network.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import type { DockerApiCall } from '../call.ts'
import { type DockerRoute, route } from '../router.ts'
import { withSwarmLabels } from './containers.ts'
import { type NodeView, splitFilters } from './view.ts'

interface EventActor {
  readonly ID: string
  readonly Attributes: ContainerLabels
}

export function localEventsRoute(view: NodeView): DockerRoute {
  return route('GET', '/events', async call => {
    const { filters, query } = splitFilters(call, ['network'])
    const response = await view.forward(call, call.path, query)
    if (response.status !== 200 || !('stream' in response)) return response
    const stream = translated(view, call, filters, response.stream)
    return { status: 200, type: 'application/json', stream }
  })
}

async function* translated(
  view: NodeView,
  call: DockerApiCall,
  filters: DockerFilters,
  stream: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  // Entries are kept until a network's last event, by which time the engine no longer lists it.
  const known = new Map<string, Network | undefined>()
  const refresh = async (): Promise<void> => {
    for (const { id, partOf } of await view.networks(call)) known.set(id, partOf ?? known.get(id))
  }
  await refresh()
  for await (const line of textLines(stream)) {
    const event = JSON.parse(line) as { Type: string; Action: string; Actor: EventActor }
    const { Type: type } = event
    const given = { ...event.Actor, Attributes: { ...event.Actor.Attributes } }
    if (type === 'network' && !known.has(given.ID)) await refresh()
    const actor = shownActor(type, given, known.get(given.ID))
    if (type === 'network' && event.Action === 'destroy') known.delete(given.ID)
    const names = [given, actor].flatMap(({ ID, Attributes }) => [ID, Attributes['name'] ?? ''])
    if (!filters.prefix('network', ...names) || !matchesSwarmLabels(filters, actor.Attributes))
      continue
    const shown = { ...event, Actor: actor }
    yield Buffer.from(`${withEventAttributes(line, shown, actor.Attributes)}\n`)
  }
}

function shownActor(type: string, actor: EventActor, network: Network | undefined): EventActor {
  if (type === 'container') return { ...actor, Attributes: withSwarmLabels(actor.Attributes) }
  if (!network) return actor
  const Attributes = { ...actor.Attributes, name: nameOf(network), type: driverOf(network) }
  return { ID: network.id, Attributes }
}
