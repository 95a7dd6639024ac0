// Serves the CLI on this node over the control socket, which only the host's administrators can
// open.
import { NodeRole, TaskState } from '../../../proto/index.ts'
import type { HandlersOf } from '../../../proto/service.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import type { ManagerRuntime } from '../../member/manager-runtime.ts'
import { httpsApiAddress } from '../../host/api-address.ts'
import type { EngineFrames } from '../../../proto/frame-stream.ts'
import { exportContent, importContent } from '../../member/backup-content.ts'
import { systemFs } from '../../../runtime/fs.ts'
import { systemRandom } from '../../../runtime/random.ts'
import { onFirstMessage, prepend } from '../../../runtime/first-message.ts'
import { requireSupportedEngine } from '../../engine/supported.ts'
import { notInCluster } from '../../node/current.ts'
import type { SkeinNode } from '../../node/node.ts'
import type { ListenerDeps } from '../deps.ts'
import { receiveAll, sendAll, receiveStream } from './streams.ts'
import { BUILD, VERSION } from '../../version.ts'

/** Handlers for the Local service. */
export function localHandlers(
  node: SkeinNode,
  { config, clock }: Pick<ListenerDeps, 'clock' | 'config'>,
): HandlersOf<'Local'> {
  return {
    async info() {
      const { membership, error } = node
      const base = { version: VERSION, build: BUILD, description: { hostname: config.hostname } }
      if (!membership)
        return { ...base, state: stateOf(node), error: error ?? '', supportsDrill: true }
      const { identity, place, working, managing: requireManager } = membership
      const status = working?.agent.status()
      const problems = [status?.error ?? '', ...(status?.networkProblems ?? [])].filter(Boolean)
      if (status?.isUnfenced)
        problems.push('fencing is overridden until this node reaches a leader')
      return {
        ...base,
        state: 'active',
        nodeId: identity.nodeId,
        clusterId: identity.clusterId,
        role: requireManager ? NodeRole.MANAGER : NodeRole.WORKER,
        description: membership.node?.description ?? base.description,
        address: place.address,
        managers: status?.managers ?? [],
        connected: status?.connected ?? false,
        tasks: status?.tasks.filter(task => task.status?.state === TaskState.RUNNING).length ?? 0,
        error: problems.join('; '),
        ...(membership.cloneError && { clone: true }),
        peopleAddress: requireManager ? httpsApiAddress(config, place.address) : '',
      }
    },
    init: async request => {
      if (request.defaultSubnetSize > 30) {
        throw new StatusError(
          'InvalidArgument',
          `invalid subnet size ${request.defaultSubnetSize}: the prefix length must be at most 30`,
        )
      }
      await requireSupportedEngine(config.engineSocket, clock)
      return node.init(request)
    },
    join: async request => {
      await requireSupportedEngine(config.engineSocket, clock)
      return node.join(request)
    },
    leave: async request => {
      await node.leave(request.force)
      return {}
    },
    unlock: async request => {
      await node.unlock(request.key)
      return {}
    },
    backup: ({ stale, content }, outlet) => {
      const managing = requireManager(node)
      const closed = new AbortController()
      outlet.onEnd(() => closed.abort())
      const open = async (): Promise<AsyncIterable<Uint8Array>> =>
        content === true
          ? exportContent(managing, { clock, random: systemRandom }, closed.signal)
          : (await import('./backup.ts')).backupOf(managing.manager, { stale, clock })
      open()
        .then(chunks => sendAll(chunks, outlet, clock))
        .catch((error: unknown) => outlet.end(toStatusError(error)))
    },
    restore: stream =>
      onFirstMessage(stream, (first, rest) => {
        const restore = first.content === true ? restoreContent : restoreState
        restore(node, prepend(first, rest), { config, clock }).then(
          () => stream.end(),
          (error: unknown) => stream.end(toStatusError(error)),
        )
      }),
    recover: request => node.recover(request),
    unfence: async () => {
      const { membership, error } = node
      const problem = membership ? membership.cloneError?.message : error
      if (problem !== undefined) throw new StatusError('FailedPrecondition', problem)
      if (!membership?.working) throw notInCluster()
      return { tasks: await membership.working.agent.unfence() }
    },
  }
}

type RestoreStream = Parameters<HandlersOf<'Local'>['restore']>[0]

async function restoreState(node: SkeinNode, stream: RestoreStream): Promise<void> {
  const { bytes, first } = await receiveAll(stream)
  const { restoration, address } = await node.restore(bytes, first)
  const { header, identity, objects, former } = restoration
  const { nodeId } = identity
  const returned = former.node !== undefined
  stream.send({ ...header, nodeId, address, objects, returned, notice: former.notice })
}

async function restoreContent(
  node: SkeinNode,
  stream: RestoreStream,
  { config, clock }: Pick<ListenerDeps, 'clock' | 'config'>,
): Promise<void> {
  if (node.membership || node.isLocked)
    throw new StatusError(
      'FailedPrecondition',
      'this node is already part of a cluster; to leave it, run: skein swarm leave',
    )
  await importContent({ fs: systemFs, clock }, config, receiveStream(stream))
  stream.send({})
}

/** Returns the state to report for a node that is not an active member of a cluster. */
function stateOf({ isLocked, error }: SkeinNode): string {
  if (isLocked) return 'locked'
  return error === undefined ? 'inactive' : 'error'
}

/**
 * Returns the control API of this node's manager, which forwards calls to the leader.
 * @throws StatusError if this node is not a manager; the message lists the known managers
 */
export function controlOf(node: SkeinNode): HandlersOf<'Control'> {
  return requireManager(node).handlers.Control
}

/** Like controlOf(), for users, roles and tokens. */
export function accessOf(node: SkeinNode): HandlersOf<'Access'> {
  return requireManager(node).handlers.Access
}

/** Like controlOf(), for logs. */
export function logsOf(node: SkeinNode): HandlersOf<'Logs'> {
  return requireManager(node).handlers.Logs
}

/**
 * Opens a stream for sending requests to the engine of any node.
 * @throws StatusError in the same cases as controlOf(), and Unavailable if there is no leader
 */
export async function engineFramesOf(node: SkeinNode): Promise<EngineFrames> {
  const nodeId = node.membership?.identity.nodeId ?? ''
  return requireManager(node).engineFrames({ nodeId, role: 'local', address: 'local' })
}

function requireManager(node: SkeinNode): ManagerRuntime {
  const { membership, error, phase } = node
  if (membership?.managing) return membership.managing
  if (membership?.cloneError)
    throw new StatusError('FailedPrecondition', membership.cloneError.message)
  if (membership?.identity.role === 'manager')
    throw new StatusError(
      'Unavailable',
      'the manager on this node is still starting; try again shortly',
    )
  if (!membership && phase !== 'running')
    throw new StatusError('Unavailable', `the daemon is ${phase}`)
  if (!membership)
    throw error === undefined ? notInCluster() : new StatusError('FailedPrecondition', error)
  const managers = membership.working?.agent.status().managers.join(', ') || 'addresses unknown'
  throw new StatusError(
    'FailedPrecondition',
    `this node is not a manager; run the command on a manager (${managers}), or promote this node by running this on a manager: skein node promote ${membership.identity.nodeId}`,
  )
}
