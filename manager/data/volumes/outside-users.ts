// Containers outside the cluster, such as those of Compose, can mount a volume that a removed stack
// has left. Only the node's engine knows them.
// @see docs/design/volumes.md#containers-outside-the-cluster
import type { Volume } from '../../../proto/index.ts'
import { TASK_ID_LABEL } from '../../../services/docker/containers/labels.ts'
import { directoryOn } from '../../../services/data/bound-volume.ts'
import { isMountOf } from '../../../services/data/host-path.ts'
import { isEngineUp } from '../../../services/node/node.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import type { AgentStreamDeps } from '../../nodes/dispatcher/streams.ts'
import { queryEngine } from '../../nodes/engines/engine-query.ts'
import type { ReadTx, Store } from '../../state/store/types.ts'
import { isOn } from './together.ts'
import { volumeUses } from './users.ts'

const RESPONSE_TIMEOUT_MS = 5_000

interface ContainerRow {
  readonly Names?: readonly string[] | null
  readonly Labels?: Readonly<Record<string, string>> | null
  readonly Mounts?: readonly { readonly Name?: string; readonly Source: string }[] | null
}

interface OutsideUserDeps extends Omit<AgentStreamDeps, 'openStream'> {
  readonly openStream?: AgentStreamDeps['openStream'] | undefined
  readonly store: Pick<Store, 'view'>
}

/** The names of containers by volume ID. A list is empty if the engine did not respond. */
export type OutsideUsers = ReadonlyMap<string, readonly string[]>

/**
 * Returns the node's volumes that no workload needs, and that containers outside the cluster mount
 * or may mount. Stopped containers count, because they may start again.
 */
export async function outsideUsers(deps: OutsideUserDeps, nodeId: string): Promise<OutsideUsers> {
  const { clock, random, openStream, store } = deps
  const unneeded = store.view(tx => unneededVolumes(tx, nodeId))
  if (!openStream || unneeded.length === 0) return new Map()
  const [engine, path] = [{ clock, random, openStream }, '/containers/json?all=1']
  const json = await queryEngine(engine, nodeId, path, RESPONSE_TIMEOUT_MS).catch(() => undefined)
  if (!Array.isArray(json)) return new Map(unneeded.map(({ id }) => [id, []]))
  const rows: readonly ContainerRow[] = json
  const outside = rows.filter(({ Labels }) => Labels?.[TASK_ID_LABEL] === undefined)
  return new Map(
    unneeded.flatMap(volume => {
      const source = directoryOn(volume, nodeId) ?? nameOf(volume)
      const names = outside
        .filter(({ Mounts }) => Mounts?.some(mount => isMountOf(mount, source)))
        .map(({ Names }) => Names?.[0]?.slice(1) ?? '')
      return names.length > 0 ? [[volume.id, names] as const] : []
    }),
  )
}

function unneededVolumes(tx: ReadTx, nodeId: string): readonly Volume[] {
  if (!isEngineUp(tx.get('node', nodeId))) return []
  const uses = volumeUses(tx)
  return tx.list('volume').filter(volume => isOn(volume, nodeId) && !uses.has(nameOf(volume)))
}
