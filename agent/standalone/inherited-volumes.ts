// Gives a recreated container the anonymous volumes of the one that it replaces.
import type { Task } from '../../proto/index.ts'
import { ignoreCodes } from '../../runtime/errors.ts'
import { asList, asObject, type JsonObject } from '../../runtime/json.ts'
import { normalPath } from '../../services/data/host-path.ts'
import type { EngineAdapter } from '../executor/docker/adapter.ts'

/**
 * Returns the create request with the inherited volumes mounted by name. One that the node lacks is
 * left out, because the engine would create an empty volume under its name.
 */
export async function withInheritedMounts(
  adapter: Pick<EngineAdapter, 'inspectVolume'>,
  { storage }: Task,
  body: JsonObject,
): Promise<JsonObject> {
  let result = body
  for (const [target, name] of Object.entries(storage?.inheritedVolumes ?? {}))
    if (await adapter.inspectVolume(name).catch(ignoreCodes('NotFound')))
      result = { ...result, HostConfig: withVolume(asObject(result['HostConfig']), target, name) }
  return result
}

/** An entry in `Volumes` can stay, because the engine ignores it if the target has a mount. */
function withVolume(host: JsonObject, target: string, name: string): JsonObject {
  const isTarget = (path: unknown): boolean =>
    typeof path === 'string' && normalPath(path) === target
  const mounts = asList(host['Mounts']).map(asObject)
  const listed = mounts.find(mount => isTarget(mount['Target']))
  const mount = { Type: 'volume', Target: target, ...listed, Source: name }
  return {
    ...host,
    Binds: asList(host['Binds']).filter(bind => !isTarget(bind)),
    Mounts: [...mounts.filter(other => other !== listed), mount],
  }
}
