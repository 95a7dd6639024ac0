// Builders for services that mount volumes and host paths.
import { type InitOf, make } from '../../../proto/codec.ts'
import { MountType, type Service, v1, type Volume } from '../../../proto/index.ts'
import { aService, aTaskSpec, type SpecInit } from '../world.ts'

export interface DataServiceOptions {
  readonly gib?: number
  readonly on?: string
  readonly replicas?: number
  readonly container?: InitOf<typeof v1.ContainerSpec>
  readonly spec?: SpecInit
}

/** @param sources names of volumes and absolute paths, each with an optional `:ro` */
export function mounting(
  name: string,
  sources: readonly string[],
  needs: DataServiceOptions = {},
): Service {
  const { gib = 0, on, replicas = 1 } = needs
  const mounts = sources.map((text, at) => ({
    type: text.startsWith('/') ? MountType.BIND : MountType.VOLUME,
    source: text.replace(/:ro$/, ''),
    target: `/${at}`,
    readOnly: text.endsWith(':ro'),
    bindCreateSource: text.startsWith('/'),
  }))
  return aService(name, {
    ...(needs.spec?.global ? {} : { replicated: { replicas } }),
    task: aTaskSpec({
      container: { image: 'app:1', mounts, ...needs.container },
      resources: { reservations: { memoryBytes: gib * 2 ** 30 } },
      placement: { constraints: on === undefined ? [] : [`node.hostname${on}`] },
    }),
    ...needs.spec,
  })
}

export function volumeOn(name: string, nodeId: string): Volume {
  const spec = { annotations: { name } }
  return make(v1.Volume, { id: `volume-${name}`, spec, copies: [{ nodeId }] })
}
