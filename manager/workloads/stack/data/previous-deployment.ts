// Guards a migration from Compose or Swarm. A stack mounts the data of the project with the same
// name, so deploying it while that project runs would give a database two writers.
import type { ServiceSpec } from '../../../../proto/index.ts'
import { asObject } from '../../../../runtime/json.ts'
import { pathsOfService, serviceVolumeClaims } from '../../../../services/data/selections.ts'
import { TASK_ID_LABEL } from '../../../../services/docker/containers/labels.ts'
import { COMPOSE_LABEL, STACK_LABEL } from '../../../../services/project/compose-project.ts'
import { nodeNameOf, specName } from '../../../../services/kinds/object-names.ts'
import { repositoryOf } from '../../../../services/spec/image.ts'
import type { DataRisk } from '../../../data/risks.ts'
import type { VolumeDiscoveryDeps } from '../../../data/volumes/discovery.ts'
import { queryEngine, nodesWithEngine } from '../../../nodes/engines/engine-query.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { partsOf } from '../model/labels.ts'

/** Longer than for other queries, because a busy engine must not disable the check. */
const RESPONSE_TIMEOUT_MS = 10_000
const LINES_MAX = 10

/** An entry of the engine's container list. */
interface ListedContainer {
  readonly Id?: string
  readonly Image?: string
  readonly State?: string
  readonly Names?: readonly string[] | null
  readonly Labels?: Readonly<Record<string, string>> | null
  readonly Mounts?: readonly ListedMount[] | null
}

interface ListedMount {
  readonly Name?: string
  readonly Source?: string
  readonly Destination?: string
  readonly RW?: boolean
}

/** The label that each tool puts on a project's containers, and how to stop them. */
const TOOLS = [
  { label: COMPOSE_LABEL, kind: 'Compose project', stop: 'docker compose down' },
  { label: STACK_LABEL, kind: 'Swarm stack', stop: 'docker stack rm NAME' },
] as const

export interface PreviousDeployment {
  /** The containers that can write to data that the stack also writes to, now or after a reboot. */
  readonly writers: readonly DataRisk[]
  /** Warnings about the data that the stack does not take over. */
  readonly warnings: readonly string[]
}

/**
 * Checks the first deploy of a stack, after its volumes and host paths have been discovered. Nodes
 * that do not respond are skipped.
 */
export async function findPreviousDeployment(
  { store, clock, random, openStream }: VolumeDiscoveryDeps,
  stack: string,
  specs: readonly ServiceSpec[],
): Promise<PreviousDeployment> {
  const warnings: string[] = []
  const writers: DataRisk[] = []
  if (!openStream || store.view(tx => partsOf(tx, 'service', stack).length > 0))
    return { writers, warnings }
  const volumes = specs.flatMap(writtenVolumeNames)
  const paths = specs.flatMap(writtenPaths)
  const written = new Map(
    specs.flatMap(spec =>
      [
        ...writtenVolumeNames(spec),
        ...writtenPaths(spec).filter(path => !path.endsWith('.sock')),
      ].map(source => [source, specName(spec)] as const),
    ),
  )
  const check = async (nodeId: string, tool: (typeof TOOLS)[number]): Promise<void> => {
    const query = (path: string): Promise<unknown> =>
      queryEngine({ clock, random, openStream }, nodeId, path, RESPONSE_TIMEOUT_MS).catch(() => [])
    const filters = encodeURIComponent(JSON.stringify({ label: [tool.label] }))
    const json = await query(`/containers/json?all=1&filters=${filters}`)
    const containers: readonly ListedContainer[] = Array.isArray(json) ? json : []
    for (const container of containers) {
      const { Id: id, Names: names, Labels: labels, State: state = '' } = container
      if (labels?.[TASK_ID_LABEL] !== undefined) continue
      const project = labels?.[tool.label] ?? ''
      const mounts = container.Mounts?.filter(mount => mount.RW) ?? []
      const where = `${names?.[0]?.slice(1)} on ${store.view(tx => nodeNameOf(tx, nodeId))}`
      const isStopped = ['created', 'exited', 'dead'].includes(state)
      // Swarm retains the stopped containers of earlier tasks.
      if (project === stack && !(isStopped && tool.label === STACK_LABEL))
        for (const { Name: name = '', Destination: target } of mounts)
          if (/^[0-9a-f]{64}$/.test(name) && !written.has(name))
            warnings.push(
              `container ${where} stores ${target} in the anonymous volume ${name}, which the stack does not take over; if you need its data, first copy it to a named volume`,
            )
      if (project !== stack && !specs.some(spec => isSameService(container, stack, spec))) continue
      const shared = mounts
        .map(mount => mount.Name || mount.Source || '')
        .find(source => written.has(source))
      if (shared === undefined) continue
      if (isStopped && !startsWithEngine(await query(`/containers/${id}/json`))) continue
      writers.push({
        service: written.get(shared) ?? '',
        kind: 'second-writer',
        text: `container ${where}, from the ${tool.kind} ${project}, ${isStopped ? 'will start again with Docker Engine' : 'is still running'} and can write to ${shared}; run ${tool.stop.replace('NAME', project)}, wait for the container to stop, and deploy again`,
      })
    }
  }
  const nodeIds = store.view(tx => nodesWithData(tx, volumes, paths))
  await Promise.all(nodeIds.flatMap(nodeId => TOOLS.map(tool => check(nodeId, tool))))
  // Removing the containers makes their anonymous volumes hard to find, so the error names them.
  const [first, ...others] = writers.slice(0, LINES_MAX)
  if (!first) return { writers, warnings }
  const text = [first.text, ...warnings.slice(0, LINES_MAX)].join('; ')
  return { writers: [{ ...first, text }, ...others], warnings }
}

/** Recognizes the same file under another project name. Other programs may share data on purpose. */
function isSameService(
  { Labels: labels, Image: image }: ListedContainer,
  stack: string,
  spec: ServiceSpec,
): boolean {
  const service =
    labels?.['com.docker.compose.service'] ??
    labels?.['com.docker.swarm.service.name']?.slice(`${labels[STACK_LABEL]}_`.length)
  const [old, next] = [image, spec.task?.container?.image].map(name => repositoryOf(name ?? ''))
  return specName(spec) === `${stack}_${service}` && old === next
}

function startsWithEngine(inspected: unknown): boolean {
  const { RestartPolicy: policy } = asObject(asObject(inspected)['HostConfig'])
  return asObject(policy)['Name'] === 'always'
}

function writtenVolumeNames(spec: ServiceSpec): readonly string[] {
  return serviceVolumeClaims(spec).flatMap(({ name, writes }) => (writes ? name : []))
}

function writtenPaths(spec: ServiceSpec): readonly string[] {
  return pathsOfService(spec).flatMap(({ path, writes }) => (writes ? [path] : []))
}

function nodesWithData(
  tx: ReadTx,
  volumes: readonly string[],
  paths: readonly string[],
): readonly string[] {
  const copies = [
    ...volumes.flatMap(name => tx.byName('volume', name)[0]?.copies ?? []),
    ...paths.flatMap(path => tx.get('path', path)?.copies ?? []),
  ]
  const holders = new Set(copies.map(({ nodeId }) => nodeId))
  return nodesWithEngine(tx).flatMap(({ id }) => (holders.has(id) ? [id] : []))
}
