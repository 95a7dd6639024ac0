// Keeps the aliases (see aliases.ts) in the namespaces of this node's containers up to date.
import { equal } from '../../../runtime/equal.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { Loop, type LoopContext } from '../../../runtime/loop.ts'
import { ingressTables } from '../../../services/net/ingress.ts'
import type { Commands } from '../../tools/commands.ts'
import { ROUTE_PROTOCOL } from '../kernel/kernel.ts'
import { TIMEOUT_MS } from '../nft/own-table.ts'
import { tableText } from '../nft/text.ts'
import type { NetworkState, RunningContainer } from '../types.ts'
import { type Aliases, aliasTable, planAliases } from './aliases.ts'
import { hasExited, inNamespace } from './namespace.ts'

const DEBOUNCE_MS = 10
/** A change starts one process for each peer on this node, so a rollout's changes are batched. */
const COOLDOWN = { share: 9, maxMs: 5_000 }
const RETRY_MS = 10_000
const NONE: Aliases = new Map()

interface Written {
  /** Undefined if the last attempt failed. */
  readonly aliases: Aliases | undefined
  readonly problem?: string
}

/** Has its own loop, so that it never delays a change of the endpoint tables. */
export class AliasKeeper {
  readonly #commands: Commands
  readonly #loop: Loop
  readonly #containers = new Map<string, RunningContainer>()
  readonly #written = new WeakMap<RunningContainer, Written>()
  #state: NetworkState | undefined

  constructor(deps: LoopContext & { readonly commands: Commands }) {
    this.#commands = deps.commands
    this.#loop = new Loop({
      ...deps,
      name: 'ingress aliases',
      debounceMs: DEBOUNCE_MS,
      rest: COOLDOWN,
      pass: () => this.#pass(),
    })
  }

  update(state: NetworkState): void {
    this.#state = state
    if (this.#containers.size > 0) this.#loop.trigger()
  }

  /** @param container undefined if the task's container is not running */
  observed(taskId: string, container: RunningContainer | undefined): void {
    if (equal(container, this.#containers.get(taskId))) return
    if (container === undefined) this.#containers.delete(taskId)
    else this.#containers.set(taskId, container)
    this.#loop.trigger()
  }

  problems(): readonly string[] {
    const problems = [...this.#containers.values()].map(it => this.#written.get(it)?.problem)
    return [...new Set(problems.filter(problem => problem !== undefined))]
  }

  stop(): Promise<void> {
    return this.#loop.stop()
  }

  async #pass(): Promise<void> {
    if (this.#state === undefined) return
    const subnets = ingressTables(this.#state.networks).map(({ subnet }) => subnet)
    const planned = planAliases(this.#state, this.#containers)
    // The newest containers come first, because they have no aliases yet.
    for (const [taskId, container] of [...this.#containers].reverse()) {
      const aliases = planned.get(taskId) ?? NONE
      const written = this.#written.get(container) ?? { aliases: NONE }
      if (equal(aliases, written.aliases) || this.#containers.get(taskId) !== container) continue
      try {
        await this.#write(container, aliases, subnets)
        this.#written.set(container, { aliases })
      } catch (error) {
        const problem = `failed to let a container reach its peers at their ingress addresses: ${messageOf(error)}`
        this.#written.set(container, { aliases: undefined, problem })
        this.#loop.triggerIn(RETRY_MS)
      }
    }
  }

  async #write(
    container: RunningContainer,
    aliases: Aliases,
    subnets: readonly string[],
  ): Promise<void> {
    const { pid, addresses, hasGateway } = container
    const table = tableText(aliasTable(container, aliases))
    await this.#run(pid, ['nft', '-f', '-'], table)
    if (hasGateway) return
    // On internal networks, connect() would fail before the address is translated. Any route will
    // do, because the translated packet is routed again.
    const [own] = addresses.values()
    const routes = subnets.map(
      subnet => `route replace ${subnet} via ${own} src ${own} proto ${ROUTE_PROTOCOL}\n`,
    )
    await this.#run(pid, ['ip', '-batch', '-'], routes.join(''))
  }

  /** Does nothing if the container has exited. */
  async #run(pid: number, argv: readonly string[], input: string): Promise<void> {
    const { code, stderr } = await this.#commands.run(inNamespace(pid, ...argv), input, TIMEOUT_MS)
    if (code !== 0 && !hasExited(stderr))
      throw new Error(`${argv[0]}: ${stderr.trim().slice(0, 200)}`)
  }
}
