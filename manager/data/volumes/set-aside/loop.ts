// Completes the records of set-aside data: the nodes rename a removed stack's checkpoints, and
// measure everything once.
// @see docs/design/volumes.md#set-aside-data
import { make } from '../../../../proto/codec.ts'
import { type SetAside, v1, type Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { asObject } from '../../../../runtime/json.ts'
import { directoryOn } from '../../../../services/data/bound-volume.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isSetAsideVolume, setAsideFrom, setAsideOf } from '../../../../services/data/set-aside.ts'
import type { LeaderLoop } from '../../../controller/loop.ts'
import { type LeaderOperation, OperationRunner } from '../../../controller/operations.ts'
import { queryEngine } from '../../../nodes/engines/engine-query.ts'
import { isOutdated } from '../../../state/peer-release.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import { type NodeLoopDeps, orderNode } from '../node-orders.ts'

const RETRY_MS = 60_000

type Operation = LeaderOperation<unknown>

export function setAsideLoop(deps: NodeLoopDeps): LeaderLoop {
  const { store } = deps
  let isWaiting = true
  return new OperationRunner<unknown>(deps, {
    name: 'set-aside',
    resource: 'set_aside_checks',
    notice({ kind, before, after }) {
      if (kind === 'node') return isWaiting
      if (kind !== 'volume' || !after) return false
      return isSetAsideVolume(after) || before?.directory?.nodeId !== after.directory?.nodeId
    },
    async plan(writer) {
      await writer.all(store.view(directoriesInUse), {
        subject: ({ id }) => ({ kind: 'volume', id }),
        change: (tx, { id }) => {
          if (tx.get('volume', id)) tx.delete('volume', id)
        },
      })
      const incomplete = store.view(tx => tx.list('volume')).filter(isIncomplete)
      isWaiting = incomplete.length > 0
      return { operations: store.view(tx => incomplete.flatMap(each => nextOf(deps, tx, each))) }
    },
  })
}

/** A user can return to a directory that a restore has left, which is then live data again. */
function directoriesInUse(tx: ReadTx): readonly Volume[] {
  const volumes = tx.list('volume')
  return volumes.filter(
    ({ setAside, copies }) =>
      setAside?.path &&
      copies.some(({ nodeId }) => volumes.some(it => directoryOn(it, nodeId) === setAside.path)),
  )
}

function isIncomplete(volume: Volume): boolean {
  return isSetAsideVolume(volume) && volume.setAside?.bytes === undefined
}

function nextOf(deps: NodeLoopDeps, tx: ReadTx, volume: Volume): readonly Operation[] {
  const isReady = (nodeId: string): boolean => {
    const node = tx.get('node', nodeId)
    return node !== undefined && isEngineUp(node) && !isOutdated(node)
  }
  const copies = Object.entries(setAsideOf(volume).checkpointCopies)
  if (copies.length > 0)
    return copies.flatMap(([id, copy]) => (isReady(id) ? renaming(deps, volume, id, copy) : []))
  const nodeIds = volume.copies.map(({ nodeId }) => nodeId)
  return nodeIds.length > 0 && nodeIds.every(isReady) ? [measuring(deps, volume, nodeIds)] : []
}

function renaming(deps: NodeLoopDeps, volume: Volume, nodeId: string, copy: string): Operation {
  const checkpoint = make(v1.CheckpointOrder, {
    step: v1.CheckpointOrder.Step.SET_ASIDE,
    sources: [{ volume: setAsideFrom(volume) ?? '', copy, aside: nameOf(volume) }],
  })
  return {
    ...commonOf(deps, volume, copy),
    run: ({ signal }) =>
      orderNode(deps, nodeId, { moveId: '', volume: '', kind: 'checkpoint', checkpoint }, signal),
    store: tx =>
      change(tx, volume, now => {
        const { [nodeId]: _, ...checkpointCopies } = now.checkpointCopies
        return { checkpointCopies }
      }),
  }
}

function measuring(deps: NodeLoopDeps, volume: Volume, nodeIds: readonly string[]): Operation {
  const { path, containerId } = setAsideOf(volume)
  const order = { moveId: '', volume: '', kind: 'sizeOf', sizeOf: path || nameOf(volume) } as const
  return {
    ...commonOf(deps, volume, nodeIds.join()),
    async run({ signal }) {
      if (containerId) return layerBytes(deps, nodeIds[0] ?? '', containerId)
      let bytes = 0
      for (const nodeId of nodeIds)
        await orderNode(deps, nodeId, order, signal, report => {
          bytes += report.sizeBytes ?? 0
        })
      return bytes
    },
    store: (tx, ended) =>
      'result' in ended &&
      tx.get('volume', volume.id)?.copies.length === nodeIds.length &&
      change(tx, volume, () => ({ bytes: Number(ended.result) })),
  }
}

async function layerBytes(deps: NodeLoopDeps, nodeId: string, id: string): Promise<number> {
  const json = await queryEngine(deps, nodeId, `/containers/${id}/json?size=1`, RETRY_MS)
  if (!json) throw new StatusError('NotFound', `container ${id} not found`)
  return Number(asObject(json)['SizeRw'] ?? 0)
}

function commonOf({ log }: NodeLoopDeps, volume: Volume, part: string) {
  return {
    key: `${volume.id}/${part}`,
    subject: { kind: 'volume', id: volume.id } as const,
    retryInMs({ code, message: error }: StatusError): number {
      // Data that was deleted on its host stays listed, because its disk may only be unmounted.
      const level = code === 'NotFound' ? 'debug' : 'warn'
      log[level]('failed to check set-aside data; will retry', { volume: nameOf(volume), error })
      return RETRY_MS
    },
  }
}

function change(tx: Tx, { id }: Volume, fields: (now: SetAside) => Partial<SetAside>): boolean {
  const volume = tx.get('volume', id)
  if (!volume) return false
  const now = setAsideOf(volume)
  tx.update('volume', { ...volume, setAside: { ...now, ...fields(now) } })
  return true
}
