import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { make } from '../../../../../proto/codec.ts'
import { type StreamFrame, type StreamRequest, v1 } from '../../../../../proto/index.ts'
import { type Duplex, duplexPair } from '../../../../../runtime/duplex.ts'
import type { World } from '../../../../manager/world.ts'
import { ROOT } from '../../../../runner/tiers.ts'
import type { FromAgent, Step, ToAgent } from './messages.ts'

const MAIN = join(ROOT, 'test/agent/volumes/restic/property/agent-main.ts')

export interface AgentHooks {
  onStep(step: Step): Promise<void>
  onRead(snapshot: string): void
}

/**
 * Forwards volume operations to the agent-main.ts process when the simulated cluster (World)
 * assigns them to node n1.
 */
export class AgentProcess {
  readonly #child: ChildProcess
  readonly #world: World
  readonly #streams = new Map<string, Duplex<StreamFrame, StreamFrame>>()
  readonly ready: Promise<unknown>

  constructor(world: World, root: string, hooks: AgentHooks) {
    this.#world = world
    const execArgv = ['--conditions=development']
    this.#child = fork(MAIN, [root], { cwd: ROOT, execArgv, serialization: 'advanced' })
    this.ready = once(this.#child, 'message', { signal: AbortSignal.timeout(120_000) })
    this.#child.on('message', (message: FromAgent) => {
      if (message.kind === 'read') hooks.onRead(message.snapshot)
      if (message.kind === 'frame') this.#streams.get(message.frame.streamId)?.send(message.frame)
      if (message.kind !== 'step') return
      hooks
        .onStep(message)
        .then(() => this.#send({ kind: 'proceed' }))
        .catch((error: unknown) => this.#child.emit('error', error))
    })
    world.agent('n1').onStream = request => this.#serve(request)
  }

  get isBusy(): boolean {
    return this.#streams.size > 0
  }

  /** @returns whether a tool was running */
  killTool(): boolean {
    const { pid } = this.#child
    const [tool] =
      readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')
        .match(/\d+/g)
        ?.filter(child => commandOf(child).includes('restic\0')) ?? []
    try {
      return tool !== undefined && process.kill(Number(tool), 'SIGKILL')
    } catch {
      return false
    }
  }

  async kill(): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit')
    for (const stream of this.#streams.values()) stream.end()
  }

  #serve(request: StreamRequest): void {
    const { id } = request
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    const first = make(v1.StreamFrame, { streamId: id })
    this.#world.dispatcher.attachStream({ nodeId: 'n1' }, first, theirs)
    this.#streams.set(id, ours)
    ours.onEnd(() => {
      this.#streams.delete(id)
      this.#send({ kind: 'end', id })
    })
    this.#send({ kind: 'order', request })
  }

  /** Messages to a killed agent are lost. */
  #send(message: ToAgent): void {
    this.#child.send(message, () => undefined)
  }
}

function commandOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8')
  } catch {
    return ''
  }
}
