import { posix } from 'node:path'
import type {
  LocatePathsRequest,
  LocatePathsResponse,
  PathLocation,
  StackClone,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { normalPath } from '../../../services/data/host-path.ts'
import { keyInCopy } from '../../../services/seal/names.ts'
import { discoverMountedData } from '../../workloads/admission/data.ts'
import { earlierPaths, lateFileVolumeName } from '../../workloads/stack/paths/known-locations.ts'
import { carriedPaths, locateProjectPaths } from '../../workloads/stack/paths/locate.ts'
import { discoverPaths } from '../../data/paths/survey.ts'
import { declaredStack, PARTS_MAX } from '../../workloads/stack/model/declared.ts'
import type { ControlDeps } from '../deps.ts'
import { contentOf } from '../volume/release.ts'
import { cloneOf } from '../../state/copies.ts'
import { sealStack } from '../../workloads/stack/seal/rewrite.ts'

/**
 * Determines where the relative paths of a compose file are located. It runs as a dry run; the
 * deploy records the locations.
 * @throws StatusError InvalidArgument, Unavailable if the client's node does not respond, or any
 * error from locateProjectPaths()
 */
export async function locatePaths(
  deps: ControlDeps,
  given: LocatePathsRequest,
): Promise<LocatePathsResponse> {
  const origin = deps.store.view(tx => cloneOf(tx, given.stack?.name))
  const request = origin ? forCopy(given, origin) : given
  const { stack, paths, clientNodeId } = request
  if (!stack) throw new StatusError('InvalidArgument', 'locate paths: no stack specified')
  if (paths.length > PARTS_MAX)
    throw new StatusError(
      'InvalidArgument',
      `stack ${stack.name}: too many relative paths (${paths.length}, limit ${PARTS_MAX})`,
    )
  const invalid = paths.find(
    ({ name, source }) => !name.startsWith('.') || source !== normalPath(source),
  )
  if (invalid)
    throw new StatusError('InvalidArgument', `stack ${stack.name}: invalid path "${invalid.name}"`)
  const nowMs = deps.clock.now()
  const declared = declaredStack(stack, { nowMs, author: '' }, () => '')
  const { services } = origin
    ? deps.store.view(tx => sealStack(tx, declared, origin)).declared
    : declared
  const specs = services.map(({ spec }) => spec)
  // Project files do not depend on what the nodes have, so they are not looked up there.
  const files = deps.store.view(tx => carriedPaths(tx, request))
  if (files.length < paths.length) await discoverMountedData(deps, specs)
  const unresponsive = await discoverPaths(deps, [
    ...deps.store.view(tx => earlierPaths(tx, stack.name, paths)),
    ...paths
      .filter(
        ({ name, isAbsolute }) => isAbsolute || (clientNodeId !== '' && !files.includes(name)),
      )
      .map(({ source }) => source),
  ])
  if (unresponsive.includes(clientNodeId))
    throw new StatusError(
      'Unavailable',
      `stack ${stack.name}: this node did not respond when the managers checked it for ${paths[0]?.source}; check its status with skein node ls, then deploy again`,
    )
  const located = deps.store.view(tx => {
    const shipped = carriedPaths(tx, request)
    const staying = { ...request, paths: paths.filter(({ name }) => !shipped.includes(name)) }
    const locations = locateProjectPaths(tx, staying, specs, nowMs).map(location =>
      origin && tx.byName('volume', location.volume).length > 0
        ? { ...location, inCopy: true }
        : location,
    )
    return {
      locations,
      carried: shipped,
      acceptsBundles: true,
    }
  })
  return { ...located, locations: await withLateFiles(deps, request, located.locations) }
}

/**
 * A sealed copy never mounts the client's directory, which may be its source's. It also needs no
 * location for a path that only the services which it has left out mount.
 */
function forCopy(request: LocatePathsRequest, { source, without }: StackClone): LocatePathsRequest {
  const names = { copy: request.stack?.name ?? '', source }
  const paths = request.paths.flatMap(path => {
    const mounts = path.mounts.filter(({ service }) => !without.includes(keyInCopy(names, service)))
    return mounts.length > 0 ? { ...path, mounts } : []
  })
  return { ...request, paths, clientNodeId: '' }
}

/**
 * A path that is missing in the first deploy becomes a directory, as it does with Compose. If it
 * turns out to be a file, it gets a new volume. The old one stays, because revisions refer to it.
 * Replaces the location of each writable file whose volume is an empty directory.
 */
async function withLateFiles(
  deps: ControlDeps,
  { stack, paths }: LocatePathsRequest,
  locations: readonly PathLocation[],
): Promise<readonly PathLocation[]> {
  const result: PathLocation[] = []
  for (const location of locations) {
    const path = paths.find(({ name }) => name === location.name)
    const isWritableFile = path?.isFile && path.mounts.some(({ readOnly }) => !readOnly)
    if (isWritableFile && location.fileName === '' && (await holdsNothing(deps, location))) {
      const volume = lateFileVolumeName(stack?.name ?? '', path.name)
      result.push({ ...location, volume, fileName: posix.basename(path.source) })
    } else result.push(location)
  }
  return result
}

async function holdsNothing(
  { store, clock, random, openStream }: ControlDeps,
  { volume: name, nodeId }: PathLocation,
): Promise<boolean> {
  const [volume] = store.view(tx => tx.byName('volume', name))
  if (!volume || !openStream || nodeId === '') return false
  if (volume.move || volume.backup || volume.marks.some(({ missing }) => missing)) return false
  const content = await contentOf({ clock, random, openStream }, { name, nodeId }).catch(
    () => 'unknown',
  )
  return content === 'empty' || (content === 'absent' && volume.marks.length === 0)
}
