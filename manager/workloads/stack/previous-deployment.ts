// Guards a migration from Compose or Swarm. A stack mounts the data of the project with the same
// name, so deploying it while that project runs would give a database two writers.
import type { ServiceSpec } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { TASK_ID_LABEL } from '../../../services/docker/containers/labels.ts'
import { COMPOSE_LABEL, STACK_LABEL } from '../../../services/model/compose-project.ts'
import { nodeNameOf } from '../../../services/model/object-names.ts'
import { pathsOfService } from '../../data/paths/task-paths.ts'
import type { VolumeDiscoveryDeps } from '../../data/volumes/discovery.ts'
import { literalVolumes } from '../../data/volumes/mounted.ts'
import { queryEngine, nodesWithEngine } from '../../nodes/engines/engine-query.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { partsOf } from './labels.ts'

/** Longer than for other queries, because a busy engine must not disable the check. */
const RESPONSE_TIMEOUT_MS = 10_000

/** An entry of the engine's container list. */
interface ListedContainer {
  readonly Names?: readonly string[] | null
  readonly Labels?: Readonly<Record<string, string>> | null
  readonly Mounts?:
    | readonly { readonly Name?: string; readonly Source?: string; readonly RW?: boolean }[]
    | null
}

/** The label that each tool puts on a project's containers, and how to stop them. */
const TOOLS = [
  { label: COMPOSE_LABEL, kind: 'Compose project', stop: 'docker compose down' },
  { label: STACK_LABEL, kind: 'Swarm stack', stop: 'docker stack rm NAME' },
] as const

/**
 * Checks the first deploy of a stack, after its volumes and host paths have been discovered. Nodes
 * that do not respond are skipped.
 * @throws StatusError FailedPrecondition if a container outside the cluster belongs to a project
 * with the stack's name, and can write to data that the stack also writes to
 */
export async function requirePreviousDeploymentStopped(
  { store, clock, random, openStream }: VolumeDiscoveryDeps,
  stack: string,
  specs: readonly ServiceSpec[],
): Promise<void> {
  if (!openStream || store.view(tx => partsOf(tx, 'service', stack).length > 0)) return
  const volumes = specs.flatMap(writtenVolumes)
  const paths = specs.flatMap(pathsOfService).flatMap(({ path, writes }) => (writes ? [path] : []))
  const written = new Set([...volumes, ...paths])
  const check = async (nodeId: string, tool: (typeof TOOLS)[number]): Promise<void> => {
    const filters = encodeURIComponent(JSON.stringify({ label: [`${tool.label}=${stack}`] }))
    const path = `/containers/json?filters=${filters}`
    const deps = { clock, random, openStream }
    const json = await queryEngine(deps, nodeId, path, RESPONSE_TIMEOUT_MS).catch(() => [])
    const containers: readonly ListedContainer[] = Array.isArray(json) ? json : []
    for (const { Names: names, Labels: labels, Mounts: mounts } of containers) {
      if (labels?.[TASK_ID_LABEL] !== undefined) continue
      const shared = mounts
        ?.flatMap(mount => (mount.RW ? [mount.Name || mount.Source || ''] : []))
        .find(source => written.has(source))
      if (shared === undefined) continue
      const where = `${names?.[0]?.slice(1)} on ${store.view(tx => nodeNameOf(tx, nodeId))}`
      throw new StatusError(
        'FailedPrecondition',
        `stack ${stack}: container ${where}, from the ${tool.kind} ${stack}, is still running and can write to ${shared}; run ${tool.stop.replace('NAME', stack)}, wait for the container to stop, and deploy again`,
      )
    }
  }
  const nodeIds = store.view(tx => nodesWithData(tx, volumes, paths))
  await Promise.all(nodeIds.flatMap(nodeId => TOOLS.map(tool => check(nodeId, tool))))
}

function writtenVolumes({ task }: ServiceSpec): readonly string[] {
  const mounts = task?.container?.mounts ?? []
  return literalVolumes(mounts.filter(mount => !mount.readOnly))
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
