// Determines which node in a backup corresponds to the host that is restoring it. No proof of
// identity is required, because the backup contains the CA key. A matching hostname is not
// sufficient, because a rebuilt host has the same name but not the data.
import { CLUSTER, NODE_ID } from '../../agent/executor/docker/labels.ts'
import { loadReturnKey } from '../../agent/identity/return-key.ts'
import type { Node, Volume } from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { nodeHostName } from '../../services/net/hostname.ts'
import { requireDataOfNode } from '../../services/data/takeover.ts'
import { queryEngine } from '../engine/http.ts'
import type { NodeDeps } from '../member/options.ts'

const MAX_NAMES_LENGTH = 32 * 1024

export interface BackupContents {
  readonly clusterId: string
  readonly nodes: readonly Node[]
  readonly volumes: readonly Volume[]
}

export interface PreviousNodeMatch {
  /** The node whose identity this host reuses, or undefined if the host becomes a new node. */
  readonly node: Node | undefined
  readonly notice: string
}

/**
 * @param reference the node ID or hostname that the user specified, or empty to detect the node
 * @throws StatusError InvalidArgument if the reference does not match exactly one node;
 * FailedPrecondition if this host does not have that node's data
 */
export async function findPreviousNode(
  deps: NodeDeps,
  { clusterId, nodes, volumes }: BackupContents,
  reference: string,
): Promise<PreviousNodeMatch> {
  if (reference !== '') {
    const node = resolve(nodes, reference)
    requireDataOfNode(volumes, node.id, await volumeNames(deps))
    return { node, notice: '' }
  }
  const byId = (id: string | undefined): Node | undefined => nodes.find(node => node.id === id)
  const key = await loadReturnKey(deps.fs, deps.config.dataDir)
  const node =
    byId(key?.nodeId) ?? (await containerNodeIds(deps, clusterId)).map(byId).find(Boolean)
  const name = nodeHostName(deps.config.hostname)
  const sameHostname = nodes.find(({ description }) => description?.hostname === name)
  if (node || !sameHostname) return { node, notice: '' }
  const notice = `This host was restored as a new node, without the volumes and labels of node ${name} (${sameHostname.id}), because it has neither that node's key nor any of its containers. If it does have that node's data, run "skein swarm leave --force" and repeat the restore with --node ${sameHostname.id}.`
  return { node, notice }
}

function resolve(nodes: readonly Node[], reference: string): Node {
  const [node, other] = nodes.filter(
    ({ id, description }) => id === reference || description?.hostname === reference,
  )
  if (node && !other) return node
  const known = nodes.map(({ id, description }) => `${description?.hostname ?? ''} (${id})`)
  throw new StatusError(
    'InvalidArgument',
    `--node ${reference} matches ${node ? 'multiple nodes' : 'no node'} in the backup; the backup contains: ${known.slice(0, 20).join(', ')}`,
  )
}

/**
 * Returns the IDs of the nodes that created the cluster's containers on this engine, newest
 * container first.
 */
async function containerNodeIds(
  deps: NodeDeps,
  clusterId: string,
): Promise<readonly (string | undefined)[]> {
  const filters = encodeURIComponent(JSON.stringify({ label: [`${CLUSTER}=${clusterId}`] }))
  const listed = await tryQuery(deps, `/containers/json?all=1&filters=${filters}`)
  const containers = Array.isArray(listed) ? (listed as { Labels: Record<string, string> }[]) : []
  return containers.map(({ Labels }) => Labels[NODE_ID])
}

/**
 * Lists the engine's volumes. Returns undefined if the engine does not respond or the list is too
 * long to send in a request.
 */
export async function volumeNames(deps: NodeDeps): Promise<readonly string[] | undefined> {
  const listed = (await tryQuery(deps, '/volumes')) as
    | { readonly Volumes?: readonly { readonly Name: string }[] | null }
    | undefined
  if (listed?.Volumes === undefined) return undefined
  const names = (listed.Volumes ?? []).map(({ Name }) => Name)
  return names.join().length <= MAX_NAMES_LENGTH ? names : undefined
}

/**
 * Queries the engine. Returns undefined if it does not respond, because a manager can run without
 * an engine.
 */
function tryQuery({ config, clock }: NodeDeps, path: string): Promise<unknown> {
  return queryEngine(config.engineSocket, clock, path).catch(() => undefined)
}
