import type { ListServicesRequest, Service } from '../../../proto/index.ts'
import { mapInSlices } from '../../../runtime/pace.ts'
import { briefService } from '../../../services/status/brief.ts'
import type { ControlDeps } from '../deps.ts'
import { listObjects } from '../objects.ts'

export async function listServices(
  deps: ControlDeps,
  { brief, selection }: ListServicesRequest,
): Promise<{ services: Service[] }> {
  const { services } = await listObjects('service')(deps, { selection })
  return { services: brief ? await mapInSlices(deps.clock, services, briefService) : services }
}
