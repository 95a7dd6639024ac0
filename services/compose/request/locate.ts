import type { LocatePathsRequest, PathLocation, ProjectPath } from '../../../proto/index.ts'
import { hasCode } from '../../../runtime/errors.ts'
import type { ComposeOptions, Stack } from '../stack.ts'
import { projectPaths, usedLocations, withLocations, withoutProjectPaths } from './project-paths.ts'
import { deployRequest } from './request.ts'

/** The machine that deploys. */
export interface Client {
  /** Its id if it is a node of the cluster, else empty. */
  nodeId(): Promise<string>
  /** Absent when it has no files. */
  readonly findPath?: ComposeOptions['findPath']
  locatePaths(request: LocatePathsRequest): Promise<{ readonly locations: readonly PathLocation[] }>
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
  const paths = projectPaths(stack, client.findPath)
  if (paths.length === 0) return { stack, paths, locations: [] }
  const { locations } = await client
    .locatePaths({
      stack: deployRequest(withoutProjectPaths(stack), { prune: false, dryRun: true }),
      paths,
      clientNodeId: await client.nodeId(),
    })
    .catch((error: unknown) => {
      // A manager of the previous release mounts the paths as they are.
      if (hasCode(error, 'Unimplemented')) return { locations: [] }
      throw error
    })
  return {
    stack: withLocations(stack, locations),
    paths,
    locations: usedLocations(paths, locations),
  }
}
