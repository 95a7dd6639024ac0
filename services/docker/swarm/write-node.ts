import type { GenericResource, Node, Resources, RootCa } from '../../../proto/index.ts'
import { nodeAddress } from '../../node/node.ts'
import {
  availabilityName,
  nodeStateName,
  reachabilityName,
  roleName,
} from '../../kinds/enum-names.ts'
import { type Json, metaOf, omitEmpty } from '../json.ts'

/**
 * Converts a node to Docker's JSON format. The observed `Role`, `SkeinVersion`, `UnderlayMTU` and
 * `UnreachablePeers` are Skein extensions.
 * @param rootCa the cluster's root certificate, if known; it is reported for nodes whose
 * certificates were issued by that root
 */
export function nodeObject(node: Node, rootCa: RootCa | null = null): Json {
  const { spec, description, status, manager } = node
  return {
    ID: node.id,
    ...metaOf(node.meta),
    Spec: {
      ...omitEmpty({ Name: spec?.annotations?.name }),
      Labels: spec?.annotations?.labels ?? {},
      Role: roleName(spec?.role ?? node.role),
      Availability: availabilityName(spec?.availability ?? 0),
    },
    Role: roleName(node.role),
    Description: {
      Hostname: description?.hostname ?? '',
      Platform: {
        Architecture: description?.platform?.architecture ?? '',
        OS: description?.platform?.os ?? '',
      },
      Resources: resourcesObject(description?.resources ?? null),
      Engine: {
        EngineVersion: description?.engine?.version ?? '',
        ...omitEmpty({
          Labels: description?.engine?.labels,
          Plugins: description?.engine?.plugins.map(plugin => ({
            Type: plugin.type,
            Name: plugin.name,
          })),
        }),
      },
      ...tlsInfo(node, rootCa),
      SkeinVersion: description?.skeinVersion ?? '',
      UnderlayMTU: description?.underlayMtu ?? 0,
      ...omitEmpty({
        UnreachablePeers: description?.unreachablePeers.map(peer => ({
          NodeID: peer.nodeId,
          Encrypted: peer.encrypted,
        })),
      }),
    },
    Status: {
      State: nodeStateName(status?.state ?? 0),
      ...omitEmpty({ Message: status?.message }),
      Addr: nodeAddress(node),
    },
    ...(manager && {
      ManagerStatus: {
        ...omitEmpty({ Leader: manager.leader }),
        Reachability: reachabilityName(manager.reachability),
        Addr: manager.address,
      },
    }),
  }
}

/**
 * Returns the node's TLS info. During a root CA rotation, clients track progress by counting the
 * nodes that report the new root certificate.
 */
function tlsInfo({ description }: Node, rootCa: RootCa | null): Json {
  const isOfRoot = rootCa !== null && description?.certificateIssuer === rootCa.digest
  return isOfRoot ? { TLSInfo: { TrustRoot: rootCa.certificatePem } } : {}
}

export function resourcesObject(resources: Resources | null): Json {
  return omitEmpty({
    NanoCPUs: resources?.nanoCpus,
    MemoryBytes: resources?.memoryBytes,
    GenericResources: resources?.generic.flatMap(genericObjects),
  })
}

function genericObjects(resource: GenericResource): readonly Json[] {
  if (resource.names.length === 0) {
    return [{ DiscreteResourceSpec: { Kind: resource.kind, Value: resource.count } }]
  }
  return resource.names.map(name => ({
    NamedResourceSpec: { Kind: resource.kind, Value: name },
  }))
}
