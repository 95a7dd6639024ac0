// Chooses the node that builds images. This module performs no I/O.
import { type Node, NodeAvailability, NodeState } from '../../../proto/index.ts'

/** Nodes that have this label set to `true` are preferred for builds. */
export const BUILDER_LABEL = 'skein.builder'

/** First major version of Docker Engine that uses BuildKit by default. */
const BUILDKIT_ENGINE = 23

/**
 * Chooses the node that runs builds for the whole cluster. Every manager chooses the same node, so
 * that a project's next build can reuse its cache and base images. All projects share that node,
 * because a new BuildKit connection does not identify its project. In order of priority, a node is
 * preferred if it is connected, has the builder label, is active, uses BuildKit by default, and has
 * been in the cluster the longest.
 * @param busyId the node that is running builds for this endpoint, which remains selected while it
 * is up
 */
export function builderNode(nodes: readonly Node[], busyId = ''): Node | undefined {
  const up = nodes.filter(
    ({ status }) => status?.state === NodeState.NODE_READY || status?.state === NodeState.SUSPECT,
  )
  const busy = up.find(({ id }) => id === busyId)
  return busy ?? up.toSorted((a, b) => compare(rankOf(a), rankOf(b)) || (a.id < b.id ? -1 : 1))[0]
}

/**
 * Whether the choice would differ if the nodes whose state is in doubt turned out to be ready. That
 * is the case for a few seconds after a late heartbeat or an election.
 */
export function isBuilderInDoubt(nodes: readonly Node[], busyId = ''): boolean {
  const recovered = nodes.map(({ status, ...node }) => {
    const isInDoubt = status?.state === NodeState.SUSPECT || status?.state === NodeState.UNKNOWN
    return { ...node, status: isInDoubt ? { ...status, state: NodeState.NODE_READY } : status }
  })
  return builderNode(recovered, busyId)?.id !== builderNode(nodes, busyId)?.id
}

/**
 * Whether an engine advertises BuildKit as its default builder. Older engines also support BuildKit
 * if the client requests it.
 */
export function buildsWithBuildKit(engineVersion: string): boolean {
  return Number.parseInt(engineVersion, 10) >= BUILDKIT_ENGINE
}

/** Returns a node's sort key. The node with the lowest key is preferred. */
function rankOf({ spec, status, description, meta }: Node): readonly number[] {
  const isWorse = [
    status?.state !== NodeState.NODE_READY,
    spec?.annotations?.labels[BUILDER_LABEL] !== 'true',
    spec?.availability !== NodeAvailability.ACTIVE,
    !buildsWithBuildKit(description?.engine?.version ?? ''),
  ]
  return [...isWorse.map(Number), meta?.createdAtMs ?? 0]
}

function compare(a: readonly number[], b: readonly number[]): number {
  return a.map((rank, i) => rank - (b[i] ?? 0)).find(difference => difference !== 0) ?? 0
}
