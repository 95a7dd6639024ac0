import type {
  LocatePathsRequest,
  LocatePathsResponse,
  PathLocation,
  ProjectPath,
} from '../../../proto/index.ts'
import { hasCode } from '../../../runtime/errors.ts'
import type { ComposeOptions, Stack } from '../stack.ts'
import { LateCopies } from './late-copies.ts'
import { projectPaths, usedLocations, withLocations, withoutProjectPaths } from './project-paths.ts'
import { deployRequest } from './request.ts'

/** The machine that deploys. */
export interface Client {
  /** Its id if it is a node of the cluster, else empty. */
  nodeId(): Promise<string>
  /** Absent when it has no files. */
  readonly files?: ComposeOptions
  locatePaths(request: LocatePathsRequest): Promise<LocatePathsResponse>
}

export interface Located {
  /** With the mounts that its relative paths become. */
  readonly stack: Stack
  readonly paths: readonly ProjectPath[]
  /** For the deploy's request. */
  readonly locations: readonly PathLocation[]
}

/** Asks the managers where the stack's relative paths live. @throws StatusError theirs */
export async function locate(stack: Stack, client: Client): Promise<Located> {
  if (stack.hostPaths.length === 0) return { stack, paths: [], locations: [] }
  const copies = client.files && new LateCopies(stack, client.files)
  const all = projectPaths(stack, client.files?.findPath).map(path => ({
    ...path,
    mayTravel: copies?.has(path.name) ?? false,
  }))
  const { locations, carried } = await client
    .locatePaths({
      stack: deployRequest(withoutProjectPaths(stack), { prune: false, dryRun: true }),
      paths: all,
      clientNodeId: await client.nodeId(),
    })
    .catch((error: unknown) => {
      // A manager of the previous release mounts the paths as they are.
      if (hasCode(error, 'Unimplemented'))
        return { locations: [], carried: [] as readonly string[] }
      throw error
    })
  const paths = all.filter(({ name }) => !carried.includes(name))
  return {
    stack: withLocations(copies?.apply(carried) ?? stack, locations),
    paths,
    locations: usedLocations(paths, locations),
  }
}
