// A node sets a container aside by renaming it, even while it is cut off. The leader gives each
// such container an entry in the list of set-aside data, for as long as the engine has it.
// @see docs/design/volumes.md#set-aside-data
import type { Volume } from '../../../../proto/index.ts'
import { newId, type Random } from '../../../../runtime/random.ts'
import { TASK_ID_LABEL } from '../../../../services/docker/containers/labels.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { SET_ASIDE_MARKER, setAsideSuffix } from '../../../../services/data/set-aside.ts'
import { isDesired, isTerminal, observedState } from '../../../../services/task/task.ts'
import type { AgentStreamDeps } from '../../../nodes/dispatcher/streams.ts'
import { queryEngine } from '../../../nodes/engines/engine-query.ts'
import { ownerOf } from '../../../state/owner.ts'
import { setAside } from '../../../state/set-aside.ts'
import type { ReadTx, Store, Tx } from '../../../state/store/types.ts'

interface EngineEntry {
  readonly Id: string
  readonly Names?: readonly string[] | null
  readonly Labels?: Readonly<Record<string, string>> | null
  readonly Mounts?: readonly { readonly Name?: string }[] | null
}

/** An entry to add, or to remove if there is no container. */
export interface ContainerEntryChange {
  readonly name: string
  readonly nodeId: string
  readonly container?: EngineEntry
}

/** Compares a node's engine with the entries. A node that does not respond changes nothing. */
export async function changedContainerEntries(
  deps: AgentStreamDeps & { readonly store: Pick<Store, 'view'> },
  nodeId: string,
  limitMs?: number,
): Promise<readonly ContainerEntryChange[]> {
  const filters = JSON.stringify({ name: [SET_ASIDE_MARKER], label: [TASK_ID_LABEL] })
  const path = `/containers/json?all=1&filters=${encodeURIComponent(filters)}`
  const json = await queryEngine(deps, nodeId, path, limitMs).catch(() => undefined)
  if (!Array.isArray(json)) return []
  return deps.store.view(tx => {
    const found = (json as readonly EngineEntry[]).flatMap(container => {
      const name = setAsideNameOf(container)
      return name && !awaitsReinstatement(tx, container) ? [{ name, nodeId, container }] : []
    })
    const gone = containerEntries(tx)
      .filter(({ copies }) => copies.some(copy => copy.nodeId === nodeId))
      .map(entry => ({ name: nameOf(entry), nodeId }))
      .filter(({ name }) => !found.some(each => each.name === name))
    return [...found.filter(({ name }) => tx.byName('volume', name).length === 0), ...gone]
  })
}

export function writeContainerEntry(
  tx: Tx,
  { name, nodeId, container }: ContainerEntryChange,
  { random, clock }: { readonly random: Random } & Pick<AgentStreamDeps, 'clock'>,
): void {
  const [known] = tx.byName('volume', name)
  if (!container && known?.setAside?.containerId) tx.delete('volume', known.id)
  if (!container || known) return
  setAside(tx, {
    id: newId(random),
    name,
    nodeId,
    from: name.slice(0, -setAsideSuffix(container.Id).length),
    owner: formerOwner(tx, container),
    reason: 'a stopped container that has files of its own',
    atMs: clock.now(),
    containerId: container.Id,
    containerVolumes: (container.Mounts ?? []).flatMap(({ Name }) => Name || []),
  })
}

export function containerEntries(tx: ReadTx): readonly Volume[] {
  return tx.list('volume').filter(({ setAside }) => setAside?.containerId)
}

/** The names that links give a container contain a second slash. */
function setAsideNameOf({ Id, Names }: EngineEntry): string | undefined {
  const names = (Names ?? []).map(name => name.slice(1))
  return names.find(name => !name.includes('/') && name.endsWith(setAsideSuffix(Id)))
}

/** A host's shutdown sets containers aside too, but their tasks continue after the boot. */
function awaitsReinstatement(tx: ReadTx, { Labels }: EngineEntry): boolean {
  const task = tx.get('task', Labels?.[TASK_ID_LABEL] ?? '')
  return task !== undefined && isDesired(task) && !isTerminal(observedState(task))
}

function formerOwner(tx: ReadTx, { Id, Labels }: EngineEntry): string {
  const task = tx.get('task', Labels?.[TASK_ID_LABEL] ?? '')
  if (task) return ownerOf(tx, 'task', task)
  const successor = tx.list('container').find(({ formerIds }) => formerIds.includes(Id))
  return successor ? ownerOf(tx, 'container', successor) : ''
}
