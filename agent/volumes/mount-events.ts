import type { Readable } from 'node:stream'
import type Dockerode from 'dockerode'
import { isMountOf } from '../../services/data/host-path.ts'
import { readJsonLines } from '../executor/docker/json-lines.ts'

interface MountEvent {
  readonly Type?: string
  readonly Actor?: { readonly ID?: string; readonly Attributes?: Readonly<Record<string, string>> }
}

/**
 * See EngineVolumes.watchMounts(). The engine emits a mount event for each volume before a
 * container starts. Bind mounts have no such event, so containers that start are inspected.
 */
export async function watchMounts(
  docker: Dockerode,
  names: readonly string[],
  signal: AbortSignal,
): Promise<() => string | undefined> {
  const paths = names.filter(name => name.startsWith('/'))
  const filters = JSON.stringify(
    paths.length > 0
      ? { type: ['volume', 'container'], event: ['mount', 'start'] }
      : { type: ['volume'], event: ['mount'] },
  )
  const stream = (await docker.getEvents({ filters, abortSignal: signal })) as Readable
  const broken = 'the connection to the engine was lost'
  const firstMount = async (): Promise<string> => {
    for await (const { Type, Actor } of readJsonLines<MountEvent>(stream)) {
      const bound = Type === 'container' && (await writableBind(docker, Actor?.ID ?? '', paths))
      if (bound) return bound
      const { ID: volume = '', Attributes: attributes = {} } = Actor ?? {}
      if (names.includes(volume) && attributes['read/write'] !== 'false')
        return `container ${attributes['container']?.slice(0, 12)} mounted volume ${volume}`
    }
    return broken
  }
  let seen: string | undefined
  firstMount().then(
    event => (seen = event),
    () => (seen = broken),
  )
  return () => seen
}

/** Describes how the container can write to one of the paths, if it can. */
async function writableBind(
  docker: Dockerode,
  id: string,
  paths: readonly string[],
): Promise<string | undefined> {
  const name = `container ${id.slice(0, 12)}`
  const container = await docker
    .getContainer(id)
    .inspect()
    .catch(() => undefined)
  if (!container) return `${name}, whose mounts could not be checked, was started`
  const path = paths.find(each =>
    container.Mounts.some(mount => mount.RW && isMountOf(mount, each)),
  )
  return path && `${name} mounted ${path}`
}
