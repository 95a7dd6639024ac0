// The operations that are not possible with some set-aside data.
import type { Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { isEngineUp } from '../../../../services/node/node.ts'
import { nameOf, nodeNameOf } from '../../../../services/kinds/object-names.ts'
import type { ReadTx } from '../../../state/store/types.ts'
import { containerEntries } from './containers.ts'

/** @throws StatusError FailedPrecondition if a node has yet to give the data the volume's name */
export function requireRenamed(tx: ReadTx, volume: Volume): void {
  const [nodeId] = Object.keys(volume.setAside?.checkpointCopies ?? {})
  if (nodeId === undefined) return
  throw new StatusError(
    'FailedPrecondition',
    `node ${nodeNameOf(tx, nodeId)} has not created volume ${nameOf(volume)} from its checkpoint yet; try again once the node is ready and upgraded`,
  )
}

/** @throws StatusError FailedPrecondition if the entry is that of a container */
export function requireNotContainer(tx: ReadTx, volume: Volume): void {
  if (!volume.setAside?.containerId) return
  const [name, node] = [nameOf(volume), nodeNameOf(tx, volume.copies[0]?.nodeId ?? '')]
  throw new StatusError(
    'FailedPrecondition',
    `${name} is a container, not a volume; to get its files, run this on the engine of ${node}: docker export ${name} > files.tar`,
  )
}

/** @throws StatusError FailedPrecondition if an engine would reject the volume's removal */
export function requireNotHeld(tx: ReadTx, name: string): void {
  const holder = containerEntries(tx).find(
    ({ setAside, copies }) =>
      setAside?.containerVolumes.includes(name) &&
      copies.some(({ nodeId }) => isEngineUp(tx.get('node', nodeId))),
  )
  if (!holder) return
  throw new StatusError(
    'FailedPrecondition',
    `a container that is set aside mounts volume ${name}; if you no longer need its files, run: skein volume rm ${nameOf(holder)}`,
  )
}

/** @throws StatusError FailedPrecondition if a restore is copying the volume's data */
export function requireNotCopied(tx: ReadTx, name: string): void {
  const target = tx.list('volume').find(({ move }) => move?.restore?.setAside === name)
  if (!target) return
  throw new StatusError(
    'FailedPrecondition',
    `volume ${name} is being restored into ${nameOf(target)}; wait for that, or run: skein volume restore --cancel ${nameOf(target)}`,
  )
}
