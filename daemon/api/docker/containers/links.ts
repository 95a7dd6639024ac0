// Implements `docker run --link`, which makes another container reachable under an alias. On a
// cluster network, the agents' DNS servers resolve the alias for each query
// (agent/network/dns/answer.ts). On an engine's default bridge, a link consists of an /etc/hosts
// entry and a set of environment variables. The engine adds them if both containers are on the same
// node. Otherwise this module adds them.
import { make } from '../../../../proto/codec.ts'
import { type NetworkAttachmentSpec, v1 } from '../../../../proto/index.ts'
import { StatusError, hasCode, ignoreCodes } from '../../../../runtime/errors.ts'
import { matchesAll } from '../../../../services/constraint/match.ts'
import { parseConstraint } from '../../../../services/constraint/parse.ts'
import {
  type LinkTarget,
  linkVariables,
  withoutLinkVariables,
} from '../../../../services/docker/containers/link-variables.ts'
import { LINKS_LABEL } from '../../../../services/docker/containers/networks.ts'
import type { RunRequest } from '../../../../services/docker/containers/read-run.ts'
import {
  type CreateBodyObject,
  objectOf,
  textOf,
  textsOf,
} from '../../../../services/docker/containers/run-body.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import type { Backend } from '../backend.ts'
import type { DockerApiCall } from '../call.ts'
import { requestNode, errorOfResponse } from '../engines/request.ts'
import { join } from './connect.ts'
import { locateContainer } from './owner.ts'
import { type ContainerPlacement, placementFor } from './placement.ts'

/** Network that connects linked containers on different nodes. It is hidden from network lists. */
const LINKS_NETWORK = 'container-links'

const INSPECT_LIMIT_MS = 30_000

/** Settings added to a container to support its links to containers on other nodes. */
export interface CrossNodeLinks {
  /** Lines for the container's /etc/hosts, such as `database:10.1.0.5`. */
  readonly hosts: readonly string[]
  readonly targets: readonly LinkTarget[]
  readonly networks: readonly NetworkAttachmentSpec[]
}

const NOTHING_ADDED: CrossNodeLinks = { hosts: [], targets: [], networks: [] }

/**
 * Determines where a container may run and how its links resolve there.
 * @throws StatusError FailedPrecondition if no node meets all of the container's requirements,
 * InvalidArgument for a default-bridge link to a container that does not exist
 */
export async function resolveLinks(
  backend: Backend,
  call: DockerApiCall,
  run: RunRequest,
): Promise<{ readonly place: ContainerPlacement; readonly links: CrossNodeLinks }> {
  const { links, spec } = run
  const others = links.map(([other]) => other)
  const isOnCluster = (spec.task?.networks.length ?? 0) > 0
  if (links.length === 0 || isOnCluster)
    return { place: await placementFor(backend, call, run), links: NOTHING_ADDED }
  const near = await colocate(backend, call, run, others)
  if (near) return { place: near, links: NOTHING_ADDED }
  const place = await placementFor(backend, call, run)
  const target = await linksNetwork(backend)
  const network = make(v1.NetworkAttachmentSpec, { target })
  // Ignore AlreadyExists, because an earlier link may have connected the container already.
  for (const other of new Set(others))
    await join(backend, call, other, network).catch(ignoreCodes('AlreadyExists'))
  const targets = await Promise.all(links.map(link => targetOf(backend, call, link, target)))
  const hosts = targets.flatMap(({ names, address }) =>
    [...new Set(names)].filter(Boolean).map(name => `${name}:${address}`),
  )
  return { place, links: { hosts, targets, networks: [network] } }
}

/**
 * Returns a placement that puts the container on the same node as its linked containers, or
 * undefined if it cannot run there.
 */
async function colocate(
  backend: Backend,
  call: DockerApiCall,
  run: RunRequest,
  others: readonly string[],
): Promise<ContainerPlacement | undefined> {
  try {
    const place = await placementFor(backend, call, { ...run, beside: [...run.beside, ...others] })
    const constraints = [...run.constraints, ...place.constraints].map(parseConstraint)
    const { nodes } = await backend.control.listNodes({})
    return nodes.some(node => matchesAll(constraints, node)) ? place : undefined
  } catch (error) {
    if (hasCode(error, 'FailedPrecondition')) return undefined
    throw error
  }
}

/**
 * Returns the linked container's address on a network, along with its settings as reported by its
 * engine.
 */
async function targetOf(
  backend: Backend,
  call: DockerApiCall,
  [other, alias]: readonly [string, string],
  networkId: string,
): Promise<LinkTarget & { readonly names: readonly string[] }> {
  const { node, id, container, task } = await locateContainer(backend, call, other)
  const address = task?.networks.find(each => each.networkId === networkId)?.address
  if (!container?.spec || address === undefined)
    throw new StatusError(
      'InvalidArgument',
      `Cannot link to ${other}: the container is not connected to the network used for links`,
    )
  const path = `/containers/${id}/json`
  const response = await requestNode(backend, call, node, path, { limitMs: INSPECT_LIMIT_MS })
  // Do not return NotFound, which would make clients pull the image.
  if (response.status !== 200)
    throw new StatusError(
      'InvalidArgument',
      `Cannot link to ${other}: ${errorOfResponse(response).message}`,
    )
  const config = objectOf(response.json as CreateBodyObject, 'Config')
  return {
    alias,
    address,
    names: [alias, textOf(config, 'Hostname'), specName(container.spec)],
    env: withoutLinkVariables(textsOf(config, 'Env'), container.spec),
    ports: Object.keys(objectOf(config, 'ExposedPorts')),
  }
}

async function linksNetwork({ control }: Backend): Promise<string> {
  const annotations = { name: LINKS_NETWORK, labels: { [LINKS_LABEL]: '' } }
  const spec = make(v1.NetworkSpec, { annotations, driver: 'overlay' })
  await control.createNetwork({ spec }).catch(ignoreCodes('AlreadyExists'))
  return (await control.getNetwork({ id: LINKS_NETWORK })).network?.id ?? ''
}

/**
 * Adds the links to the request body for the engine.
 * @param name the container's name
 * @param imageEnv the image's environment variables
 * @returns the body to send to the engine, and the client's original body. The original body gets
 * an entry for every added field, so that `inspect` can restore the original value
 */
export function withLinks(
  { config, body }: RunRequest,
  { hosts, targets }: CrossNodeLinks,
  name: string,
  imageEnv: readonly string[],
): Pick<RunRequest, 'body' | 'config'> {
  if (targets.length === 0) return { config, body }
  const [host, env] = [objectOf(config, 'HostConfig'), textsOf(config, 'Env')]
  const ExtraHosts = [...textsOf(host, 'ExtraHosts'), ...hosts]
  return {
    config: {
      ...config,
      Env: [...linkVariables(name, targets, [...imageEnv, ...env]), ...env],
      HostConfig: { ...host, ExtraHosts, Links: null },
    },
    body: { Env: null, ...body, HostConfig: { ExtraHosts: null, ...objectOf(body, 'HostConfig') } },
  }
}
