// Cluster-wide volume routes. The managers store each volume's name and the nodes that have its
// data. The engines store the data.
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { readObject } from '../../../../services/docker/fields.ts'
import { mergeDiskUsage, mergeVolumes } from '../../../../services/docker/merge.ts'
import {
  ANONYMOUS_LABEL,
  matchesVolumeFilters,
  volumeObject,
} from '../../../../services/docker/swarm/write-volume.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { isWorkspace } from '../../../../services/data/workspace-volume.ts'
import { type HttpResponse, created, ok } from '../../http/response.ts'
import {
  requestAllNodes,
  type NodeResponse,
  unresponsiveHeader,
  withoutErrors,
  findOnNodes,
  withQuery,
} from '../engines/request.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { type DockerRoute, route } from '../router.ts'
import { knownVolumes } from './known.ts'
import { pruneVolumes } from './prune.ts'
import { removeVolume } from './remove.ts'

const FILTERS = ['name', 'label', 'driver', 'dangling']

export function volumeRoutes(backend: Backend): readonly DockerRoute[] {
  return [
    route('GET', '/volumes', call => list(backend, call)),
    route('GET', '/volumes/{id+}', call => inspect(backend, call, call.id)),
    route('POST', '/volumes/create', call => create(backend, call)),
    route('POST', '/volumes/prune', call => pruneVolumes(backend, call)),
    route('DELETE', '/volumes/{id+}', call => removeVolume(backend, call)),
    route('GET', '/system/df', async call => {
      const path = `/system/df?${call.query.toString()}`
      const all = await requestAllNodes(backend, call, path, { limitMs: 30_000 })
      const { responses: answers, silent } = withoutErrors(all)
      const measured = answers.map(({ json }) => withoutWorkspaces(json))
      return { ...ok(mergeDiskUsage(measured)), headers: unresponsiveHeader(silent) }
    }),
  ]
}

/**
 * Lists the engines' volumes, plus the volumes that are known only to the managers, either because
 * they have no data yet or because their nodes are unresponsive.
 */
async function list(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const filters = call.filters(FILTERS)
  const [requested, { responses: all }, known] = await Promise.all([
    requestAllNodes(backend, call, withQuery('/volumes', call.query)),
    // Also fetch the unfiltered list, so that a volume excluded by the filters is not mistaken for
    // one that no engine has.
    call.query.size === 0 ? { responses: [] } : requestAllNodes(backend, call, '/volumes'),
    knownVolumes(backend),
  ])
  const { responses: answers, silent } = withoutErrors(requested)
  const lists = answers.map(({ node, json }) => ({
    host: nodeName(node),
    json: withoutWorkspaces(json),
  }))
  const onEngines = new Set([...all, ...answers].flatMap(({ json }) => namesIn(json)))
  const others = known
    .filter(each => !onEngines.has(each.name) && matchesVolumeFilters(each, filters))
    .map(volumeObject)
  const warnings = silent.map(({ reason }) => reason)
  const object = {
    Volumes: mergeVolumes([...lists, { json: { Volumes: others } }]),
    Warnings: warnings.length > 0 ? warnings : null,
  }
  return { ...ok(object), headers: unresponsiveHeader(silent) }
}

/**
 * Returns the engine's description of the volume copy that tasks use, or the managers' record if no
 * engine has the volume.
 */
async function inspect(backend: Backend, call: DockerApiCall, name: string): Promise<HttpResponse> {
  const [having, known] = await Promise.all([
    findOnNodes(backend, call, `/volumes/${encodeURIComponent(name)}`),
    knownVolumes(backend),
  ])
  const volume = known.find(each => each.name === name)
  const home = having.find(({ node }) => volume?.nodes[0]?.id === node.id) ?? having[0]
  if (home && !isWorkspace(name)) return ok(withNode(home))
  if (volume) return ok(volumeObject(volume))
  throw new StatusError('NotFound', `get ${name.slice(0, 200)}: no such volume`)
}

/** Creates the volume in the cluster. An engine creates it when a container first mounts it. */
async function create(backend: Backend, call: DockerApiCall): Promise<HttpResponse> {
  const requested = readObject(await call.json(), '', fields => {
    fields.rejectUnsupported(
      'ClusterVolumeSpec',
      'cluster volumes (CSI) are not supported; use a regular volume instead',
    )
    return {
      name: fields.text('Name'),
      driver: fields.text('Driver'),
      options: fields.map('DriverOpts'),
      labels: fields.map('Labels'),
    }
  })
  const { driver, options } = requested
  const labels = { ...requested.labels, ...(requested.name === '' && { [ANONYMOUS_LABEL]: '' }) }
  // Name an anonymous volume as Docker Engine does, with 64 random hex digits.
  const name = requested.name || Buffer.from(backend.random.bytes(32)).toString('hex')
  const spec = make(v1.VolumeSpec, { annotations: { name, labels }, driver, options })
  await backend.control.createVolume({ spec })
  const { json } = (await inspect(backend, call, name)) as { readonly json: unknown }
  return created(json)
}

/**
 * Adds the node's name to a volume object, so that it matches the corresponding entry in the volume
 * list. Clients look the volume up in that list.
 */
function withNode({ json, node }: NodeResponse): object {
  const object = json as { readonly Status?: object }
  return { ...object, Status: { ...object.Status, node: nodeName(node) } }
}

/** Filters an engine's response to hide the temporary volumes that are used for data transfers. */
function withoutWorkspaces(json: unknown): unknown {
  const { Volumes: volumes } = (json ?? {}) as { readonly Volumes?: readonly { Name: string }[] }
  return volumes
    ? { ...(json as object), Volumes: volumes.filter(({ Name: name }) => !isWorkspace(name)) }
    : json
}

function namesIn(json: unknown): readonly string[] {
  const { Volumes: volumes } = (json ?? {}) as { readonly Volumes?: readonly { Name: string }[] }
  return (volumes ?? []).map(({ Name: name }) => name)
}
