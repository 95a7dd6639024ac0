// A program that watches a bind-mounted file never sees an edit on another node, and no command is
// sent that could be rejected. The leader therefore compares the files, and status reports them.
import type { HostFile, Task } from '../../../proto/index.ts'
import { asObject } from '../../../runtime/json.ts'
import { runBinds } from '../../../services/docker/containers/run-mounts.ts'
import { boundPaths } from '../../../services/data/host-path.ts'
import { PATHS_PER_REQUEST, pathsRequest } from '../../../services/data/paths-request.ts'
import { hasProcess } from '../../../services/task/task.ts'
import type { NodeLoopDeps } from '../../data/volumes/node-orders.ts'
import { ObjectController, type ObjectOperation } from '../../controller/controller.ts'
import type { LeaderLoop } from '../../controller/loop.ts'
import { queryEngine } from '../../nodes/engines/engine-query.ts'
import { digestOf } from '../../data/paths/stored-files.ts'
import type { Tx } from '../../state/store/types.ts'
import { chunks } from '../../../runtime/collections.ts'

const CHECK_MS = 15_000

/** Maintains StandaloneContainer.outdatedFile. */
export function fileCopyChecker(deps: NodeLoopDeps): LeaderLoop {
  const probe = (id: string, task: Task): ObjectOperation<string> => ({
    key: task.id,
    everyMs: CHECK_MS,
    run: () => findOutdated(deps, task),
    // The last result stays while a node does not respond.
    store: (tx, outcome) => 'result' in outcome && record(tx, id, task.id, outcome.result),
  })
  return new ObjectController(deps, {
    name: 'file-copies',
    resource: 'data_checks',
    kind: 'container',
    select: ({ spec }) => Boolean(spec?.files.length),
    decide(tx, { id, taskId }) {
      const task = tx.get('task', taskId)
      if (isAwayFromFiles(task)) return { operations: [probe(id, task)] }
      record(tx, id, taskId, '')
      return {}
    },
  })
}

/** Returns false if the container has another task by now. */
function record(tx: Tx, id: string, taskId: string, outdatedFile: string): boolean {
  const container = tx.get('container', id)
  if (container?.taskId !== taskId) return false
  if (outdatedFile !== (container.outdatedFile ?? ''))
    tx.update('container', { ...container, outdatedFile })
  return true
}

function isAwayFromFiles(task: Task | undefined): task is Task {
  return (
    !!task?.engine?.clientNodeId && task.engine.clientNodeId !== task.nodeId && hasProcess(task)
  )
}

/** Returns a file whose original has content that the container does not see, or ''. */
async function findOutdated(deps: NodeLoopDeps, { engine, nodeId, status }: Task): Promise<string> {
  const { files = [], clientNodeId = '' } = engine ?? {}
  const originals = await digestsOn(deps, clientNodeId, files)
  const edited = files.filter(
    file => (originals.get(file.path) ?? digestOf(file)) !== digestOf(file),
  )
  if (edited.length === 0) return ''
  // The container mounts its node's own file if that was identical, as on shared storage.
  const json = await queryEngine(deps, nodeId, `/containers/${status?.container?.containerId}/json`)
  const mounted = boundPaths(runBinds(asObject(asObject(json)['HostConfig'])))
  const own = await digestsOn(deps, nodeId, edited)
  const isCurrent = ({ path }: HostFile): boolean =>
    mounted.some(each => each.path === path) &&
    (!own.has(path) || own.get(path) === originals.get(path))
  return edited.find(file => !isCurrent(file))?.path ?? ''
}

async function digestsOn(
  deps: NodeLoopDeps,
  nodeId: string,
  files: readonly HostFile[],
): Promise<ReadonlyMap<string, string>> {
  const digests = new Map<string, string>()
  for (const paths of chunks(
    files.map(({ path }) => path),
    PATHS_PER_REQUEST,
  )) {
    const json = await queryEngine(deps, nodeId, pathsRequest(paths, { withDigest: true }))
    for (const path of paths) {
      const { digest } = asObject(asObject(json)[path])
      if (typeof digest === 'string') digests.set(path, digest)
    }
  }
  return digests
}
