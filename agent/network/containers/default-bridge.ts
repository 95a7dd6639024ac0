import pLimit from 'p-limit'
import { Loop, type LoopContext } from '../../../runtime/loop.ts'
import type { EngineAdapter } from '../../executor/docker/adapter.ts'
import { TASK_ID } from '../../executor/docker/labels.ts'
import type { Commands } from '../../tools/commands.ts'
import { ManagedNftTable } from '../nft/own-table.ts'
import { type BridgeMember, STACKS_TABLE, stackTables } from './bridge-rules.ts'
import { interfaceWith } from './namespace.ts'

/** The engine's name for its default bridge network. */
export const DEFAULT_BRIDGE = 'bridge'
/** Interval at which unmanaged containers are discovered and the rules are repaired. */
const RECHECK_MS = 2_000

export interface DefaultBridgeDeps extends LoopContext {
  readonly commands: Commands
  readonly adapter: Pick<EngineAdapter, 'inspect' | 'inspectNetwork'>
}

type BridgeEndpoint = Omit<BridgeMember, 'stack'> & { readonly taskId: string | undefined }

/**
 * Separates stacks on the engine's default bridge. It has no rules and makes no engine calls unless
 * the node's tasks on that bridge differ in their stack.
 */
export class DefaultBridge {
  readonly #deps: DefaultBridgeDeps
  readonly #loop: Loop
  readonly #queue = pLimit(1)
  readonly #ip: ManagedNftTable
  readonly #bridge: ManagedNftTable
  /** By task ID. */
  readonly #stacks = new Map<string, string>()
  /** By the engine's endpoint ID, which changes on every start. */
  #endpoints = new Map<string, BridgeEndpoint>()
  /** An update that has not begun, which further callers can share. */
  #pending: Promise<void> | undefined

  constructor(deps: DefaultBridgeDeps) {
    this.#deps = deps
    this.#ip = new ManagedNftTable(deps.commands, 'ip', STACKS_TABLE)
    this.#bridge = new ManagedNftTable(deps.commands, 'bridge', STACKS_TABLE)
    this.#loop = new Loop({ ...deps, name: 'default bridge', pass: () => this.#update() })
  }

  /** A restarted agent must add all of its tasks in one turn, or the rules would be removed. */
  add(taskId: string, stack: string): void {
    this.#stacks.set(taskId, stack)
    this.#loop.trigger()
  }

  remove(taskId: string): void {
    if (this.#stacks.delete(taskId)) this.#loop.trigger()
  }

  keepOnly(taskIds: ReadonlySet<string>): void {
    for (const id of this.#stacks.keys()) if (!taskIds.has(id)) this.remove(id)
  }

  /** Resolves when the rules cover all running containers, if the task needs them. */
  async protect(taskId: string): Promise<void> {
    if (this.#stacks.has(taskId) && this.#isShared) await this.#update()
  }

  /** Leaves the rules in place. */
  stop(): Promise<void> {
    return this.#loop.stop()
  }

  /** Removes the rules. */
  async clear(): Promise<void> {
    if (this.#stacks.size === 0) return
    this.#stacks.clear()
    await this.#update()
  }

  get #isShared(): boolean {
    return new Set(this.#stacks.values()).size > 1
  }

  #update(): Promise<void> {
    return (this.#pending ??= this.#queue(async () => {
      this.#pending = undefined
      const { ip, bridge } = stackTables(this.#isShared ? await this.#members() : [])
      await this.#ip.apply(ip)
      await this.#bridge.apply(bridge)
      if (this.#isShared) this.#loop.triggerIn(RECHECK_MS)
    }))
  }

  async #members(): Promise<readonly BridgeMember[]> {
    const network = await this.#deps.adapter.inspectNetwork(DEFAULT_BRIDGE)
    const endpoints = new Map<string, BridgeEndpoint>()
    for (const [containerId, { EndpointID: id }] of Object.entries(network?.Containers ?? {})) {
      const endpoint = this.#endpoints.get(id) ?? (await this.#read(containerId))
      if (endpoint !== undefined) endpoints.set(id, endpoint)
    }
    this.#endpoints = endpoints
    // A container whose task is gone counts as a stack of its own.
    return [...endpoints.values()].map(({ taskId, ...endpoint }) => ({
      ...endpoint,
      stack: taskId && (this.#stacks.get(taskId) ?? taskId),
    }))
  }

  async #read(containerId: string): Promise<BridgeEndpoint | undefined> {
    const { adapter, commands } = this.#deps
    const inspect = await adapter.inspect(containerId)
    const endpoint = inspect?.NetworkSettings.Networks[DEFAULT_BRIDGE]
    if (!inspect?.State.Pid || !endpoint?.IPAddress) return undefined
    const found = await interfaceWith(commands, inspect.State.Pid, endpoint.IPAddress)
    const links: readonly string[] = inspect.HostConfig.Links ?? []
    return (
      found && {
        name: inspect.Name,
        taskId: inspect.Config.Labels?.[TASK_ID],
        port: found.port,
        mac: endpoint.MacAddress,
        address: endpoint.IPAddress,
        ipv6Address: endpoint.GlobalIPv6Address,
        // A link has the form `/db:/web/alias`.
        links: links.map(link => link.split(':')[0] ?? ''),
      }
    )
  }
}
