import type { ListServicesRequest, Service } from '../../../proto/index.ts'
import { briefService } from '../../../services/status/brief.ts'
import type { ControlDeps } from '../deps.ts'
import { listObjects } from '../objects.ts'

export async function listServices(
  deps: ControlDeps,
  { brief, selection }: ListServicesRequest,
): Promise<{ services: Service[] }> {
  const { services } = await listObjects('service')(deps, { selection })
  return { services: brief ? services.map(briefService) : services }
}
