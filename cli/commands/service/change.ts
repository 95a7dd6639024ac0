import type {
  Service,
  UpdateServiceRequestInit,
  UpdateServiceResponse,
} from '../../../proto/index.ts'
import type { Api } from '../../connection.ts'
import { withFreshVersion } from '../each.ts'
import { getService } from '../get.ts'

type Change = Omit<UpdateServiceRequestInit, 'id' | 'specVersion'>

/**
 * Fetches a service and submits the update that `changeOf` computes from it. Retries if another
 * client changed the service concurrently.
 */
export function changeService(
  api: Api,
  reference: string,
  changeOf: (service: Service) => Change | Promise<Change>,
): Promise<UpdateServiceResponse & { readonly service: Service }> {
  return withFreshVersion(async () => {
    const before = await getService(api, reference)
    const response = await api.control.updateService({
      id: before.id,
      specVersion: before.meta?.specVersion ?? 0,
      ...(await changeOf(before)),
    })
    return { ...response, service: response.service ?? before }
  })
}
