// Creates the volumes for bound relative paths, and keeps Mount.bindVolume up to date.
import type {
  PathLocation,
  Service,
  Task,
  TaskSpec,
  HostPath,
  Volume,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import type { PathFacts } from '../../../../runtime/host-paths.ts'
import { newId } from '../../../../runtime/random.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { claimsOfSpec } from '../../../../services/data/claims.ts'
import { withBindVolumes } from '../../../../services/data/bound-volume.ts'
import { isAgentUp } from '../../../../services/node/node.ts'
import { pathsRequest } from '../../../../services/data/paths-request.ts'
import type { LeaderLoop } from '../../../controller/loop.ts'
import { Reconciler } from '../../../controller/reconciler.ts'
import type { LoopWriter } from '../../../controller/writer.ts'
import { queryEngine } from '../../../nodes/engines/engine-query.ts'
import type { ReadTx, StoreChange } from '../../../state/store/types.ts'
import { stackOf } from '../model/labels.ts'
import type { NodeLoopDeps } from '../../../data/volumes/node-orders.ts'
import { adoptablePaths, adoptDirectory, recordFileType } from './adopt.ts'
import {
  bindVolumeResolver,
  linkedService,
  directoriesOf,
} from '../../../data/volumes/directories/mounts.ts'
import { retainedSpecs } from '../../../../services/release/working-revision.ts'

const RESPONSE_TIMEOUT_MS = 3_000
const RETRY_MS = 10_000

export function directoryVolumes(deps: NodeLoopDeps): LeaderLoop {
  const { store, clock, random } = deps
  /** The versions of the path records for which the file type has been checked. */
  const checked = new WeakSet<HostPath>()

  const notice = ({ kind, before, after }: StoreChange): boolean => {
    if (kind === 'path') return after?.copies.some(copy => copy.projectPaths.length > 0) ?? false
    if (kind === 'volume') return !equal(before?.directory ?? null, after?.directory ?? null)
    if (kind === 'service') return before?.spec !== after?.spec && hasBinds(after?.spec?.task)
    // The task may have been created from a spec that was read before the volume existed.
    if (kind !== 'task' || before || !after || !(STACK_LABEL in after.serviceLabels)) return false
    return hasBinds(after.spec) && store.view(tx => linkedTask(tx, after) !== after)
  }

  /** Returns undefined if the node does not respond, or has no local file or directory there. */
  const isFileAt = async ({
    path,
    nodeId,
  }: Pick<PathLocation, 'path' | 'nodeId'>): Promise<boolean | undefined> => {
    if (!store.view(tx => isAgentUp(tx.get('node', nodeId)))) return undefined
    const request = pathsRequest([path], { withState: true })
    const query = queryEngine(deps, nodeId, request, RESPONSE_TIMEOUT_MS)
    const facts = await loop.untilStopped(query.catch(() => undefined))
    const state = (facts as Record<string, PathFacts> | undefined)?.[path]?.state ?? ''
    return ['file', 'directory', 'empty'].includes(state) ? state === 'file' : undefined
  }

  /** A missing file is created as a directory, which the user then replaces with the file. */
  const recheck = async (writer: LoopWriter, { id, directory }: Volume): Promise<void> => {
    const record = directory?.nodeId && store.view(tx => tx.get('path', directory.path))
    if (!record || checked.has(record)) return
    checked.add(record)
    const isFile = await isFileAt(directory)
    if (isFile !== undefined)
      await writer.one({ kind: 'volume', id }, tx => recordFileType(tx, id, isFile))
  }

  /** @returns false if the node has to be queried again */
  const adopt = async (writer: LoopWriter, stack: string, at: PathLocation): Promise<boolean> => {
    const isFile = await isFileAt(at)
    if (isFile === undefined) return false
    const fresh = { id: newId(random), nowMs: clock.now(), isFile }
    await writer.one({ kind: 'path', id: at.path }, tx => {
      if (adoptablePaths(tx, stack).some(each => equal(each, at)))
        adoptDirectory(tx, stack, at, fresh)
    })
    return true
  }

  const link = async (writer: LoopWriter): Promise<void> => {
    const services = store.view(tx =>
      bindingServices(tx).filter(service => linkedService(tx, service) !== service),
    )
    await writer.all(services, {
      subject: ({ id }) => ({ kind: 'service', id }),
      change(tx, { id }) {
        const service = tx.get('service', id)
        if (service) tx.update('service', linkedService(tx, service))
      },
    })
    await writer.all(store.view(unlinkedTasks), {
      subject: ({ id }) => ({ kind: 'task', id }),
      change(tx, { id }) {
        const task = tx.get('task', id)
        if (task) tx.update('task', linkedTask(tx, task))
      },
    })
  }

  const pass = async (writer: LoopWriter): Promise<number | undefined> => {
    const stacks = new Set(store.view(bindingServices).flatMap(service => stackOf(service) ?? []))
    if (stacks.size === 0) return undefined
    let isComplete = true
    for (const stack of stacks)
      for (const location of store.view(tx => adoptablePaths(tx, stack)))
        if (!(await adopt(writer, stack, location))) isComplete = false
    await link(writer)
    for (const stack of stacks)
      for (const volume of store.view(tx => directoriesOf(tx, stack))) await recheck(writer, volume)
    return isComplete ? undefined : clock.now() + RETRY_MS
  }

  const loop = new Reconciler(deps, { name: 'directories', notice, pass })
  return loop
}

function hasBinds(task: TaskSpec | null | undefined): boolean {
  return claimsOfSpec(task).some(({ path }) => path !== '')
}

function bindingServices(tx: ReadTx): readonly Service[] {
  return tx
    .list('service')
    .filter(each => stackOf(each) && retainedSpecs(each).some(({ task }) => hasBinds(task)))
}

function unlinkedTasks(tx: ReadTx): readonly Task[] {
  return bindingServices(tx).flatMap(service => {
    if (!service.spec) return []
    const volumeOf = bindVolumeResolver(tx, service.spec)
    return tx
      .tasksOfService(service.id)
      .filter(({ spec }) => spec && withBindVolumes(spec, volumeOf) !== spec)
  })
}

function linkedTask(tx: ReadTx, task: Task): Task {
  const declared = tx.get('service', task.serviceId)?.spec
  if (!declared || !task.spec) return task
  const spec = withBindVolumes(task.spec, bindVolumeResolver(tx, declared))
  return spec === task.spec ? task : { ...task, spec }
}
