// An agent that takes checkpoints of real directories, and a leader that sends it requests.
import { mkdirSync } from 'node:fs'
import { type Commands, hostCommands } from '../../../agent/tools/commands.ts'
import type { VolumeLinks } from '../../../agent/volumes/links.ts'
import { VolumeOrders } from '../../../agent/volumes/orders.ts'
import { orderNode } from '../../../manager/data/volumes/node-orders.ts'
import type { AgentStreamDeps } from '../../../manager/nodes/dispatcher/streams.ts'
import { make } from '../../../proto/codec.ts'
import {
  type CheckpointReport,
  type CheckpointSource,
  type StreamFrame,
  v1,
  type VolumeOrder,
} from '../../../proto/index.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { systemRandom } from '../../../runtime/random.ts'
import { copyName } from '../../../services/data/checkpoint.ts'
import { sh } from './disks.ts'
import { directoryNode, type Side } from './two-nodes.ts'

export type StepName = keyof typeof v1.CheckpointOrder.Step
export const COPY: string = copyName('c1', 0)
export const DB: Partial<CheckpointSource> = { volume: 'db', copy: COPY, aside: 'db-before' }

export interface CheckpointNode {
  readonly side: Side
  /** `onCommand` is called after each command, and may fail it. */
  readonly hooks: { onCommand(argv: readonly string[]): Promise<void> | void }
  agent: VolumeOrders
  /** Resolves when the agent has finished all requests. */
  idle(): Promise<unknown>
  readonly served: Promise<void>[]
  run(
    step: StepName,
    sources?: readonly Partial<CheckpointSource>[],
    signal?: AbortSignal,
  ): Promise<CheckpointReport | undefined>
  /** Creates a volume and runs a script in it. */
  fill(volume: string, script: string): Promise<string>
  names(): readonly string[]
}

export function orderOf(
  step: StepName,
  sources: readonly Partial<CheckpointSource>[],
): VolumeOrder {
  const checkpoint = make(v1.CheckpointOrder, {
    step: v1.CheckpointOrder.Step[step],
    sources: sources.map(source => make(v1.CheckpointSource, source)),
  })
  return make(v1.VolumeOrder, { kind: 'checkpoint', checkpoint })
}

/** The ID of each node is its index. */
export function leaderOf(nodes: readonly CheckpointNode[]): AgentStreamDeps {
  return {
    clock: systemClock,
    random: systemRandom,
    async openStream(nodeId, request) {
      const [near, far] = duplexPair<StreamFrame, StreamFrame>()
      const node = nodes[Number(nodeId)]
      if (request.kind === 'volume')
        node?.served.push(node.agent.serve(request, request.volume, far))
      return near
    },
  }
}

export function aNode(root: string): CheckpointNode {
  mkdirSync(root, { recursive: true })
  const hooks: CheckpointNode['hooks'] = { onCommand: () => undefined }
  const commands: Commands = {
    async run(argv, ...rest) {
      const result = await hostCommands.run(argv, ...rest)
      await hooks.onCommand(argv)
      return result
    },
  }
  const side = { ...directoryNode(root, '0', {} as VolumeLinks), commands }
  const node: CheckpointNode = {
    side,
    hooks,
    agent: new VolumeOrders(side),
    served: [],
    idle: () => Promise.all(node.served),
    async run(step, sources = [DB], signal = new AbortController().signal) {
      let result: CheckpointReport | undefined
      await orderNode(leaderOf([node]), '0', orderOf(step, sources), signal, ({ checkpoint }) => {
        result = checkpoint ?? result
      })
      return result
    },
    async fill(name, script) {
      const { path } = await side.volumes.create({ name, labels: {}, options: {} })
      sh(path, script)
      return path
    },
    names: () => sh(root, 'ls volumes').split('\n').filter(Boolean),
  }
  return node
}
