// Builds the `docker inspect` output for a container whose node is down or was removed.
import { asObject } from '../../../runtime/json.ts'
import { make } from '../../../proto/codec.ts'
import {
  type NetworkAttachment,
  type Node,
  NodeState,
  type Task,
  v1,
} from '../../../proto/index.ts'
import { nodeName } from '../../kinds/object-names.ts'
import { type Json, timestamp } from '../json.ts'
import { inspectedContainer, type ContainerInspectContext } from './inspect.ts'
import { labelsOfTask } from './labels.ts'
import { constraintsOf } from './read-run.ts'
import { textsOf } from './run-body.ts'
import { clientBody } from './client-body.ts'

const REMOVED = 'was removed from the cluster'

/** Creates a placeholder for a node that was removed while tasks still refer to it. */
export function removedNode(id: string): Node {
  return make(v1.Node, { id, status: { state: NodeState.DOWN, message: REMOVED } })
}

/** Stored nodes have `meta`; the result of removedNode() does not. */
export const isRemovedNode = ({ meta }: Node): boolean => meta === null

/** Describes an unreachable node, as a phrase that follows "node h2". */
export function describeUnreachableNode(node: Node): string {
  return isRemovedNode(node) ? REMOVED : 'is down'
}

/**
 * Describes the container using the last state that the managers received. A standalone container
 * retains the settings and networks that the user specified, so that it can be recreated from the
 * output.
 */
export function lostContainer(
  task: Task,
  node: Node,
  known: Omit<ContainerInspectContext, 'task'>,
): Json {
  const { status, spec } = task
  const container = spec?.container
  const body = known.container?.spec ? clientBody(known.container.spec) : {}
  const { HostConfig: host, NetworkingConfig: _, ...config } = body
  const constraints = constraintsOf(body)
  const object = {
    Id: status?.container?.containerId ?? '',
    Name: `/${task.serviceName}`,
    Created: timestamp(task.meta?.createdAtMs ?? 0),
    Image: container?.image ?? '',
    RestartCount: 0,
    State: {
      Status: 'dead',
      Running: false,
      Paused: false,
      Restarting: false,
      OOMKilled: false,
      Dead: true,
      Pid: 0,
      ExitCode: status?.container?.exitCode ?? 0,
      Error: `lost: its node ${nodeName(node)} ${describeUnreachableNode(node)}`,
      StartedAt: timestamp(0),
      FinishedAt: timestamp(node.status?.sinceMs ?? 0),
    },
    Config: {
      Hostname: container?.hostname ?? '',
      Image: container?.image ?? '',
      Labels: labelsOfTask(task),
      Cmd: null,
      Tty: false,
      ...config,
      // Remove the constraints here, because inspectedContainer() adds them back, just as it does
      // for a container reported by the engine.
      Env: textsOf(body, 'Env').filter(each => !constraints.includes(each)),
    },
    HostConfig: { LogConfig: { Type: 'none', Config: {} }, ...asObject(host) },
    NetworkSettings: {
      Networks: Object.fromEntries(task.networks.map(each => [each.networkId, endpointOf(each)])),
      Ports: {},
    },
    Mounts: [],
  }
  return inspectedContainer(object, node, { ...known, task })
}

/** The endpoint fields that Docker Engine reports for a stopped container. */
function endpointOf({ address }: NetworkAttachment): Json {
  return {
    IPAMConfig: { IPv4Address: address },
    Links: null,
    Aliases: null,
    MacAddress: '',
    DriverOpts: null,
    EndpointID: '',
    Gateway: '',
    IPAddress: '',
    IPPrefixLen: 0,
    IPv6Gateway: '',
    GlobalIPv6Address: '',
    GlobalIPv6PrefixLen: 0,
  }
}
