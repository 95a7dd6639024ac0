// Queries the nodes to find out which of the given paths they have.
import pLimit from 'p-limit'
import { chunks } from '../../../runtime/collections.ts'
import { NodeState, type PathCopy, v1 } from '../../../proto/index.ts'
import type { PathFacts } from '../../../runtime/host-paths.ts'
import { PATHS_PER_REQUEST, pathsRequest } from '../../../services/data/paths-request.ts'
import { queryEngine } from '../../nodes/engines/engine-query.ts'
import type { Store } from '../../state/store/types.ts'
import type { VolumeDiscoveryDeps } from '../volumes/discovery.ts'
import { applySurvey, type PathObservation, type PathSurvey } from './surveyed.ts'
import { isAgentUp } from '../../../services/node/node.ts'

/** Timeout for each node's response. */
const RESPONSE_TIMEOUT_MS = 3_000
/** Maximum number of nodes to query concurrently. */
const MAX_CONCURRENT_QUERIES = 256
const AUTHOR = { author: 'loop:paths', ownUse: true }

const { EMPTY, CONTENT, NETWORK, SPECIAL } = v1.PathCopy.State
const STATES: ReadonlyMap<unknown, PathCopy['state']> = new Map([
  ['empty', EMPTY],
  ['file', CONTENT],
  ['directory', CONTENT],
  ['network', NETWORK],
  ['other', SPECIAL],
])

export type SurveyDeps = Omit<VolumeDiscoveryDeps, 'store'> & {
  readonly store: Pick<Store, 'view'>
}

/**
 * Checks the paths on the nodes and stores the results. This runs before a spec that mounts the
 * paths is accepted.
 * @returns the IDs of the nodes that could not be queried
 */
export async function discoverPaths(
  deps: VolumeDiscoveryDeps,
  given: Iterable<string>,
): Promise<readonly string[]> {
  const paths = [...new Set(given)]
  if (paths.length === 0) return []
  const survey = await surveyPaths(deps, paths)
  const atMs = survey.isComplete ? deps.clock.now() : 0
  await deps.store.batch(paths, (tx, path) => applySurvey(tx, path, survey, atMs), AUTHOR)
  return deps.store.view(tx =>
    tx.list('node').flatMap(({ id }) => (survey.states.has(id) ? [] : id)),
  )
}

/**
 * Queries all connected nodes for the paths. Never rejects: nodes that do not respond are omitted
 * from the result.
 */
export async function surveyPaths(deps: SurveyDeps, paths: readonly string[]): Promise<PathSurvey> {
  const nodes = deps.store.view(tx => tx.list('node'))
  const connected = nodes.filter(isAgentUp)
  const states = new Map<string, ReadonlyMap<string, PathObservation>>()
  await pLimit(MAX_CONCURRENT_QUERIES).map(connected, async ({ id }) => {
    const found = await queryNodePaths(deps, id, paths).catch(() => undefined)
    if (found) states.set(id, found)
  })
  // After an election, nodes are in the UNKNOWN state until they connect to the new leader.
  const isConnecting = nodes.some(({ status }) => status?.state === NodeState.UNKNOWN)
  const isComplete = !deps.openStream || (states.size === connected.length && !isConnecting)
  return { states, isComplete }
}

async function queryNodePaths(
  { clock, random, openStream }: SurveyDeps,
  nodeId: string,
  paths: readonly string[],
): Promise<ReadonlyMap<string, PathObservation> | undefined> {
  if (!openStream) return undefined
  const states = new Map<string, PathObservation>()
  for (const part of chunks(paths, PATHS_PER_REQUEST)) {
    const request = pathsRequest(part, { withState: true })
    const json = await queryEngine(
      { clock, random, openStream },
      nodeId,
      request,
      RESPONSE_TIMEOUT_MS,
    )
    if (typeof json !== 'object' || json === null) return undefined
    for (const [path, found] of Object.entries(json)) states.set(path, observationOf(found))
  }
  return states
}

function observationOf(found: unknown): PathObservation {
  const facts = found as Partial<PathFacts> | null
  return { state: STATES.get(facts?.state) ?? CONTENT, identity: String(facts?.identity ?? '') }
}
