// A program that watches a bind-mounted file never sees an edit on another node, and no command is
// sent that could be rejected. The leader therefore compares the files, and status reports them.
import pLimit from 'p-limit'
import type { HostFile, StandaloneContainer, Task } from '../../../proto/index.ts'
import { asObject } from '../../../runtime/json.ts'
import { runBinds } from '../../../services/docker/containers/run-binds.ts'
import { boundPaths } from '../../../services/model/host-path.ts'
import { PATHS_PER_REQUEST, pathsRequest } from '../../../services/model/paths-request.ts'
import { hasProcess } from '../../../services/model/task.ts'
import type { NodeLoopDeps } from '../../data/volumes/node-orders.ts'
import type { LeaderLoop } from '../../loops/loop.ts'
import { queryEngine } from '../../nodes/engines/engine-query.ts'
import { digestOf } from '../../data/paths/stored-files.ts'
import { Reconciler } from '../../loops/reconciler.ts'
import type { LoopWriter } from '../../loops/writer.ts'
import { chunks } from '../../../runtime/collections.ts'

const CHECK_MS = 15_000
const MAX_CONCURRENT_QUERIES = 16

/** Maintains StandaloneContainer.outdatedFile. */
export function fileCopyChecker(deps: NodeLoopDeps): LeaderLoop {
  let isPolling = false
  const check = async (writer: LoopWriter, container: StandaloneContainer): Promise<void> => {
    const { id, taskId, outdatedFile: before = '' } = container
    const task = deps.store.view(tx => tx.get('task', taskId))
    // The last result stays while a node does not respond.
    const outdatedFile = isAwayFromFiles(task)
      ? await loop.untilStopped(findOutdated(deps, task).catch(() => before))
      : ''
    if (outdatedFile === before) return
    await writer.one({ kind: 'container', id }, tx => {
      const now = tx.get('container', id)
      if (now?.taskId === taskId) tx.update('container', { ...now, outdatedFile })
    })
  }
  const loop: Reconciler = new Reconciler(deps, {
    name: 'file-copies',
    notice: change =>
      change.kind === 'container' && !change.before && !isPolling && hasFiles(change.after),
    async pass(writer) {
      const containers = deps.store.view(tx => tx.list('container').filter(hasFiles))
      isPolling = containers.length > 0
      await pLimit(MAX_CONCURRENT_QUERIES).map(containers, each => check(writer, each))
      return isPolling ? deps.clock.now() + CHECK_MS : undefined
    },
  })
  return loop
}

function hasFiles(container: StandaloneContainer | undefined): boolean {
  return Boolean(container?.spec?.files.length)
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
