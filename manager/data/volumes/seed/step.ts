import { make } from '../../../../proto/codec.ts'
import {
  NodeState,
  type SeedOrder,
  type SeedReport,
  type Volume,
  type VolumeSpec,
  v1,
} from '../../../../proto/index.ts'
import { abortAfter } from '../../../../runtime/deadline.ts'
import { StatusError, toStatusError } from '../../../../runtime/errors.ts'
import { nodeName } from '../../../../services/kinds/object-names.ts'
import { isReverting } from '../../../../services/project/seed.ts'
import type { NodeQueryDeps } from '../../../nodes/query-node.ts'
import { requireEngineVolume } from '../directories/limits.ts'
import type { ReadTx, Store } from '../../../state/store/types.ts'
import { isHeldForBackup } from '../home.ts'
import { markOn } from '../marks.ts'
import { orderNode } from '../node-orders.ts'
import { homeNodeIds } from '../restore/state.ts'
import { oldestVersion } from './versions.ts'

/**
 * This timeout is longer than the 8 s that a node may take to respond, and shorter than the 15 s
 * after which followers time out forwarded calls.
 */
const LIMIT_MS = 14_000

interface SeedStepDeps extends NodeQueryDeps {
  readonly store: Pick<Store, 'view'>
}

export type SeedStepInit = Parameters<typeof make<typeof v1.SeedOrder>>[1] & {
  readonly stepId: string
}

/**
 * Forwards one step of seeding a volume to the node that holds the volume.
 * @throws StatusError NotFound if the volume has no data, Unavailable if a retry may succeed,
 * FailedPrecondition, or the error reported by the node
 */
export async function sendSeedStep(
  { clock, random, store, openStream }: SeedStepDeps,
  id: string,
  step: SeedStepInit,
): Promise<SeedReport> {
  const { nodeId, host, volume, labels, stored } = store.view(tx => seedHome(tx, id, step))
  if (!openStream)
    throw new StatusError('Unimplemented', 'this manager cannot send requests to nodes')
  const given = make(v1.SeedOrder, step)
  const isLast = given.kind === 'revert' || (given.kind === 'apply' && given.apply.last)
  const seed: SeedOrder = {
    ...given,
    labels,
    volumeId: stored.id,
    version: given.version ?? stored.seed?.version ?? 0,
    oldestVersion: isLast ? store.view(tx => oldestVersion(tx, stored)) : 0,
    dataMark: markOn(stored, nodeId),
  }
  const order = { moveId: '', volume, kind: 'seed', seed } as const
  const reports: SeedReport[] = []
  await abortAfter(clock, LIMIT_MS, async limit => {
    try {
      await orderNode({ clock, random, openStream }, nodeId, order, limit, report => {
        if (report.seed) reports[0] = report.seed
      })
    } catch (cause) {
      if (limit.aborted)
        throw new StatusError('Unavailable', `node ${host} did not respond in time`, { cause })
      const { code, message } = toStatusError(cause)
      throw new StatusError(code, `node ${host}: ${message}`, { cause })
    }
  })
  // A volume move that started in the meantime may have missed the data written by this step.
  if (store.view(tx => seedHome(tx, id, step)).nodeId !== nodeId)
    throw new StatusError('Unavailable', `volume ${volume} has moved to another node`)
  if (reports[0]) return reports[0]
  throw new StatusError('Internal', `node ${host} did not return a result`)
}

interface SeedHome {
  readonly stored: Volume
  readonly volume: string
  readonly labels: Readonly<Record<string, string>>
  readonly nodeId: string
  readonly host: string
}

function seedHome(tx: ReadTx, id: string, step: SeedStepInit): SeedHome {
  const isWrite = 'upload' in step || 'apply' in step || 'revert' in step
  const stored = tx.resolve('volume', id)
  const { name: volume = id, labels = {} } = stored.spec?.annotations ?? {}
  const reject = (problem: string): StatusError =>
    new StatusError('FailedPrecondition', `volume ${volume} ${problem}`)
  if (stored.spec) requireLocalData(stored.spec)
  requireEngineVolume(tx, volume)
  const [nodeId, other] = homeNodeIds(stored)
  if (nodeId === undefined) throw new StatusError('NotFound', `volume ${volume} has no data yet`)
  if (other !== undefined)
    throw reject(`has data on several nodes; choose one: skein volume settle ${volume} --node NODE`)
  if (stored.move?.restore)
    throw reject('is being restored; deploy again when the restore has finished')
  if (isWrite && stored.move)
    throw reject('is being moved; deploy again when the move has finished')
  if (isWrite && isHeldForBackup(stored))
    throw new StatusError('Unavailable', `volume ${volume} is temporarily locked for a backup`)
  const node = tx.get('node', nodeId)
  const host = nodeName(node ?? { id: nodeId })
  if (!node) throw reject(`is on node ${host}, which has left the cluster`)
  if (node.status?.state === NodeState.DOWN)
    throw reject(`is on node ${host}, which is down; deploy again when the node is back`)
  if (isReverting(stored.seed) && !('revert' in step)) {
    // A deploy that has not changed anything yet can wait. Any other has an outdated plan.
    if (!('list' in step)) throw reject('is being rolled back; deploy again')
    throw new StatusError('Unavailable', `the files in volume ${volume} are being rolled back`)
  }
  return { stored, volume, labels, nodeId, host }
}

export function requireLocalData({ annotations, driver, options }: VolumeSpec): void {
  if (['', 'local'].includes(driver) && Object.keys(options).length === 0) return
  const message = `volume ${annotations?.name} has a driver or driver options; only plain local volumes can be seeded`
  throw new StatusError('FailedPrecondition', message)
}
