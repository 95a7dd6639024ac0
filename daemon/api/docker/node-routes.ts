// This node's Docker API routes. The module is loaded on the first request, because most workers
// never receive one.
import Dockerode from 'dockerode'
import { BundleStore } from '../../../agent/bundles/store.ts'
import type { NetworkTable } from '../../../proto/index.ts'
import { systemFs } from '../../../runtime/fs.ts'
import { systemHostFiles } from '../../../runtime/host-files.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'
import { engineCalls } from '../../engine/calls.ts'
import { keptFilesPruner } from '../../engine/kept-files.ts'
import { PortForwarder } from '../../engine/port-forward.ts'
import type { SkeinNode } from '../../node/node.ts'
import { VERSION } from '../../version.ts'
import { auditedRoutes } from '../audit/routes.ts'
import type { ListenerDeps } from '../deps.ts'
import { Router } from '../http/router.ts'
import { controlOf, engineFramesOf, localHandlers, logsOf } from '../local/local.ts'
import { type BackendDeps, backend } from './backend.ts'
import { distributionOf } from './images/distribution.ts'
import { localRoutes } from './per-node/routes.ts'
import type { DockerRouter } from './router.ts'
import { dockerRoutes } from './routes.ts'

/** Returns the routers for the cluster socket and the node-local socket. */
export function nodeRouters(
  node: SkeinNode,
  deps: ListenerDeps,
): Record<'cluster' | 'local', DockerRouter> {
  const behind = backend(dockerBackend(node, deps))
  const root = { who: 'root', from: 'local', via: 'docker' } as const
  const cluster = auditedRoutes(dockerRoutes(behind), deps.audit, root)
  const tables = (): readonly NetworkTable[] => node.membership?.working?.agent.networks() ?? []
  return { cluster: new Router(cluster), local: new Router(localRoutes(behind, cluster, tables)) }
}

/** Returns the node's dependencies that the Docker API routes use. */
export function dockerBackend(node: SkeinNode, deps: ListenerDeps): BackendDeps {
  const { config, clock, random, registry, inherited } = deps
  const nodeId = (): string => node.membership?.identity.nodeId ?? ''
  return {
    control: () => controlOf(node),
    logs: () => logsOf(node),
    local: localHandlers(node, deps),
    distribution: distributionOf(new Dockerode({ socketPath: config.engineSocket })),
    engines: engineCalls({
      clock,
      nodeId,
      socketPath: config.engineSocket,
      hostPaths: systemHostPaths(config.hostRoot),
      ports: new PortForwarder({ socketPath: config.engineSocket, clock, registry }),
      pruneKeptFiles: keptFilesPruner(systemFs, config.dataDir),
      bundles: new BundleStore({ fs: systemFs, clock }, config.dataDir),
      tracker: () => node.membership?.working?.disk.tracker,
      open: () => engineFramesOf(node),
    }),
    hostFiles: systemHostFiles,
    keepsSockets: inherited !== undefined && inherited.size > 0,
    nodeId,
    clock,
    random,
    version: VERSION,
  }
}
