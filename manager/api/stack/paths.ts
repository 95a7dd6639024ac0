import type { LocatePathsRequest, LocatePathsResponse } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { normalPath } from '../../../services/model/host-path.ts'
import { discoverMountedData } from '../../workloads/admission/data.ts'
import { earlierPaths } from '../../workloads/stack/paths/known-locations.ts'
import { carriedPaths, locateProjectPaths } from '../../workloads/stack/paths/locate.ts'
import { discoverPaths } from '../../data/paths/survey.ts'
import { mayWrite } from '../../state/store/log-format.ts'
import { declaredStack, PARTS_MAX } from '../../workloads/stack/model/declared.ts'
import type { ControlDeps } from '../deps.ts'
import { withLateFiles } from './late-files.ts'

/**
 * Determines where the relative paths of a compose file are located. It runs as a dry run; the
 * deploy records the locations.
 * @throws StatusError InvalidArgument, Unavailable if the client's node does not respond, or any
 * error from locateProjectPaths()
 */
export async function locatePaths(
  deps: ControlDeps,
  request: LocatePathsRequest,
): Promise<LocatePathsResponse> {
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
  const specs = declaredStack(stack, { nowMs, author: '' }, () => '').services.map(
    ({ spec }) => spec,
  )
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
    return {
      locations: locateProjectPaths(tx, staying, specs, nowMs),
      carried: shipped,
      acceptsBundles: mayWrite(tx, 'bundles'),
    }
  })
  // After a downgrade, 0.3 would not find a file's new volume.
  if (!located.acceptsBundles) return located
  return { ...located, locations: await withLateFiles(deps, request, located.locations) }
}
