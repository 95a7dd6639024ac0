// Fills the form from a service spec.
import type { ServiceSpec } from '../../../proto/index.ts'
import { protocolName } from '../../../services/format/ports.ts'
import { projectOfService } from '../../../services/project/compose-project.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { BLANK_FORM, variableRow, type WorkloadForm } from './fields.ts'
import { routeText } from './service-entries.ts'
import { bytesText, commandText, countText, cpusText, durationText, healthText } from './values.ts'
import { activeAutoscale } from '../../../services/service/service.ts'

export const NEW_SERVICE: WorkloadForm = { ...BLANK_FORM, mode: 'replicated', replicas: '1' }

/** Returns the name of a network, or its ID if the user cannot see the network. */
export function networkName(id: string, ids: ReadonlyMap<string, string>): string {
  return [...ids].find(([, other]) => other === id)?.[0] ?? id
}

/** @param networks network IDs by name */
export function serviceForm(
  spec: ServiceSpec,
  networks: ReadonlyMap<string, string>,
): WorkloadForm {
  const { container, resources, placement } = spec.task ?? {}
  const health = container?.healthcheck
  const attached = (spec.task?.networks ?? []).map(({ target }) => networkName(target, networks))
  return {
    name: specName(spec),
    stack: projectOfService({ spec }),
    image: container?.image ?? '',
    command: commandText(container?.args ?? []),
    // The form offers a replica count only in replicated mode.
    mode: activeAutoscale(spec) ? 'autoscaled' : (spec.mode ?? ''),
    replicas: String(spec.replicated?.replicas ?? ''),
    restart: '',
    limitCpu: cpusText(resources?.limits?.nanoCpus),
    limitMemory: bytesText(resources?.limits?.memoryBytes),
    reserveCpu: cpusText(resources?.reservations?.nanoCpus),
    reserveMemory: bytesText(resources?.reservations?.memoryBytes),
    healthCmd: healthText(health?.test),
    healthInterval: durationText(health?.intervalMs),
    healthTimeout: durationText(health?.timeoutMs),
    healthStartPeriod: durationText(health?.startPeriodMs),
    healthRetries: countText(health?.retries),
    env: (container?.env ?? []).map(variableRow),
    ports: (spec.endpoint?.ports ?? []).map(stored => ({
      published: countText(stored.published),
      target: countText(stored.target),
      protocol: protocolName(stored.protocol),
      hostIp: stored.hostIp,
      stored,
    })),
    routes: spec.routes
      .filter(route => !route.fromLabels)
      .map(stored => ({
        address: routeText({ ...stored, port: 0 }),
        port: countText(stored.port),
        stored,
      })),
    networks: [...attached, container?.networkMode ?? ''].filter(Boolean).map(name => ({ name })),
    mounts: (container?.mounts ?? []).map(stored => ({
      source: stored.source,
      target: stored.target,
      isReadOnly: stored.readOnly,
      stored,
    })),
    secrets: (container?.secrets ?? []).map(stored => ({
      name: stored.secretName,
      file: stored.file?.name ?? '',
      stored,
    })),
    constraints: (placement?.constraints ?? []).map(expression => ({ expression })),
  }
}
