// Runs an agent's volume code in a separate process so that a test can kill it. The fake engine is
// a directory with one container. Before each tool starts, the test can change files or kill a
// process.
import { once } from 'node:events'
import { type Commands, hostCommands } from '../../../../../agent/tools/commands.ts'
import type { VolumeLinks } from '../../../../../agent/volumes/links.ts'
import { VolumeOrders } from '../../../../../agent/volumes/orders.ts'
import { ROOT_TAG } from '../../../../../agent/volumes/restic/snapshots.ts'
import type { StreamFrame } from '../../../../../proto/index.ts'
import { type Duplex, duplexPair } from '../../../../../runtime/duplex.ts'
import { directoryNode } from '../../two-nodes.ts'
import type { FromAgent, ToAgent } from './messages.ts'

const [root = ''] = process.argv.slice(2)
const send = (message: FromAgent): unknown => process.send?.(message)
const node = directoryNode(root, 'n1', {} as VolumeLinks)
const engine = node.volumes
engine.users.add('db')
let isStill = false

async function step(tool: string): Promise<void> {
  send({ kind: 'step', tool, isStill })
  await once(process, 'proceed')
}

/**
 * Returns the restic subcommand, "describe" for the script that reads the root directory's
 * attributes, or "" otherwise.
 */
function toolOf(argv: readonly string[]): string {
  const cacheFlag = argv.findIndex(each => /^--(no-cache|cache-dir=)/.test(each))
  if (cacheFlag >= 0) return argv[cacheFlag + 1] ?? ''
  return argv.some(each => each.includes(ROOT_TAG)) ? 'describe' : ''
}

const commands: Commands = {
  async run(argv, ...rest) {
    await step(toolOf(argv))
    const result = await hostCommands.run(argv, ...rest)
    const snapshot = /"snapshot_id":"(\w{8})/.exec(result.stdout)?.[1]
    if (snapshot !== undefined) send({ kind: 'read', snapshot })
    return result
  },
}

const settingStill =
  (value: boolean, act: (id: string) => Promise<void>) =>
  async (id: string): Promise<void> => {
    if (value) await step('')
    isStill = value
    await act(id)
  }

const orders = new VolumeOrders({
  ...node,
  commands,
  volumes: {
    ...engine,
    pause: settingStill(true, id => engine.pause(id)),
    stop: settingStill(true, id => engine.stop(id)),
    resume: settingStill(false, id => engine.resume(id)),
    start: settingStill(false, id => engine.start(id)),
  },
})

const streams = new Map<string, Duplex<StreamFrame, StreamFrame>>()
process.on('disconnect', () => process.exit())
process.on('message', (message: ToAgent) => {
  if (message.kind === 'proceed') (process as NodeJS.EventEmitter).emit('proceed')
  else if (message.kind === 'end') streams.get(message.id)?.end()
  else if (message.request.kind === 'volume') {
    const { request } = message
    const [ours, theirs] = duplexPair<StreamFrame, StreamFrame>()
    streams.set(request.id, ours)
    ours.onMessage(frame => send({ kind: 'frame', frame }))
    ours.onEnd(() => streams.delete(request.id))
    orders.serve(request, request.volume, theirs).catch(() => process.exit(1))
  }
})
send({ kind: 'ready' })
