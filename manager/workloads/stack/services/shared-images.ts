// Records that a deploy gives one image to several services, so that the advice after a failure
// rolls back all of them. See rollbackCommand().
import type { Service } from '../../../../proto/index.ts'
import { referenceOf } from '../../../../services/docker/images/reference.ts'
import type { Tx } from '../../../state/store/types.ts'

const imageIn = ({ spec }: Service): string => referenceOf(spec?.task?.container)

/** @param before each declared service as it was stored, by its ID */
export function recordSharedImages(tx: Tx, before: ReadonlyMap<string, Service | undefined>): void {
  const changed = [...before].flatMap(([id, old]) => {
    const service = tx.get('service', id)
    return old && service && imageIn(old) !== imageIn(service) ? service : []
  })
  for (const [sharedImage, services] of Map.groupBy(changed, imageIn))
    if (services.length > 1)
      for (const service of services) tx.update('service', { ...service, sharedImage })
}
