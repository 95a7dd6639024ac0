// The operations that are not possible with some set-aside data.
import type { Volume } from '../../../../proto/index.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { nameOf, nodeNameOf } from '../../../../services/model/object-names.ts'
import type { ReadTx } from '../../../state/store/types.ts'

/** @throws StatusError FailedPrecondition if a node has yet to give the data the volume's name */
export function requireRenamed(tx: ReadTx, volume: Volume): void {
  const [nodeId] = Object.keys(volume.setAside?.checkpointCopies ?? {})
  if (nodeId === undefined) return
  throw new StatusError(
    'FailedPrecondition',
    `node ${nodeNameOf(tx, nodeId)} has not created volume ${nameOf(volume)} from its checkpoint yet; try again once the node is ready and upgraded`,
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
