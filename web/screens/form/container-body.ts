// Reconstructs the request that creates a container like an existing one.
import type { StandaloneContainerSpec } from '../../../proto/index.ts'
import { asObject } from '../../../runtime/json.ts'
import { clientBody } from '../../../services/docker/containers/client-body.ts'
import { currentEndpoints } from '../../../services/docker/containers/replacement.ts'
import type { Json } from '../../../services/docker/json.ts'
import { stacksOfLabels } from '../../../services/project/compose-project.ts'
import { isAnonymousVolumeName } from '../../../services/data/volume-title.ts'
import { INHERITED_VOLUMES_LABEL, inheritedVolumes } from '../containers/inherited-volumes.ts'
import { stackLabels } from './command-line.ts'

export const listIn = <T>(object: Json, key: string): readonly T[] => (object[key] ?? []) as T[]
export const textIn = (object: Json, key: string): string => (object[key] ?? '') as string
export const hostOf = (body: Json): Json => asObject(body['HostConfig'])
export const labelsOf = (body: Json) => asObject(body['Labels']) as Readonly<Record<string, string>>

/** The settings that `docker update` changes without telling the managers. */
const UPDATABLE = [
  'Memory',
  'MemoryReservation',
  'MemorySwap',
  'PidsLimit',
  'BlkioWeight',
  'RestartPolicy',
  'NanoCpus',
  'CpuShares',
  'CpuQuota',
  'CpuPeriod',
  'CpusetCpus',
  'CpusetMems',
]

/**
 * Starts from the client's original request rather than from `inspect`, which mixes in the image's
 * defaults. Those must change when the image does.
 * @param owner the container's recorded owner, which the new container must have too
 */
export function currentBody(
  spec: Pick<StandaloneContainerSpec, 'annotations' | 'asked' | 'engineConfig'>,
  inspected: Json,
  owner: string,
): Json {
  const body = clientBody(spec)
  const live = hostOf(inspected)
  const host = { ...hostOf(body), ...Object.fromEntries(UPDATABLE.map(key => [key, live[key]])) }
  // This is the engine's default, which must follow a new memory limit.
  if (live['MemorySwap'] === 2 * Number(live['Memory'])) host['MemorySwap'] = 0
  const labels = labelsOf(body)
  const isOwnerImplied = owner === spec.annotations?.name || stacksOfLabels(labels).length > 0
  return withAnonymousVolumes(
    {
      ...body,
      Labels: { ...labels, ...(!isOwnerImplied && stackLabels(owner)) },
      HostConfig: host,
      NetworkingConfig: { EndpointsConfig: currentEndpoints(body, inspected) },
    },
    listIn(inspected, 'Mounts'),
  )
}

/** Mounts the container's anonymous volumes by name, so that their data is kept. */
function withAnonymousVolumes(body: Json, mounted: readonly Json[]): Json {
  const host = hostOf(body)
  const volumes = new Map(
    mounted.filter(({ Type }) => Type === 'volume').map(each => [each['Destination'], each]),
  )
  const take = (target: unknown): Json | undefined => {
    const path = String(target).replace(/(?<=.)\/+$/, '')
    const volume = volumes.get(path)
    volumes.delete(path)
    return volume
  }
  const binds = listIn<string>(host, 'Binds').filter(bind => bind.includes(':'))
  for (const bind of binds) take(bind.split(':')[1])
  const unnamed: Json[] = []
  const mounts = listIn<Json>(host, 'Mounts').map(mount => {
    const volume = take(mount['Target'])
    if (!volume || mount['Source']) return mount
    unnamed.push(volume)
    return { ...mount, Source: volume['Name'] }
  })
  const anonymous = [...volumes.values()].map(
    ({ Name, Destination, RW }) => `${String(Name)}:${String(Destination)}${RW ? '' : ':ro'}`,
  )
  // The volumes that come from another container (`--volumes-from`) can have real names.
  const added = [...unnamed, ...volumes.values()]
    .map(({ Name }) => String(Name))
    .filter(isAnonymousVolumeName)
  const inherited = [...inheritedVolumes(labelsOf(body), mounted), ...added].toSorted().join()
  const { [INHERITED_VOLUMES_LABEL]: _, ...labels } = labelsOf(body)
  return {
    ...body,
    Labels: { ...labels, ...(inherited && { [INHERITED_VOLUMES_LABEL]: inherited }) },
    Volumes: {},
    HostConfig: { ...host, Binds: [...binds, ...anonymous], Mounts: mounts },
  }
}
