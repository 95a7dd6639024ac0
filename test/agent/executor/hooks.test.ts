// Goal: post_start and pre_stop commands run exactly once at the right time, and failures are
// reported with a reason.
// Method: run the controller against an in-memory engine in which the first word of a command
// determines its outcome.
import t from 'tap'
import { Readable } from 'node:stream'
import { EngineAdapter } from '../../../agent/executor/docker/adapter.ts'
import { DockerController } from '../../../agent/executor/docker/controller.ts'
import type { Engine, EngineApiRequest } from '../../../agent/executor/docker/engine.ts'
import { make } from '../../../proto/codec.ts'
import { type ContainerSpecInit, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { aTask } from '../builders.ts'

/** Builds a stdout frame. */
function frame(text: string): Buffer {
  const header = Buffer.alloc(8)
  header[0] = 1
  header.writeUInt32BE(text.length, 4)
  return Buffer.concat([header, Buffer.from(text)])
}

function rig(container: ContainerSpecInit) {
  const calls: string[] = []
  const clock = new SimClock()
  let status = 'created'
  let finish = (): void => undefined
  const call = async (request: EngineApiRequest): Promise<unknown> => {
    const { operation, body, query } = request
    const words = (body as { Cmd?: readonly string[] } | undefined)?.Cmd ?? []
    if (operation === 'create exec') calls.push(words.join(' '))
    if (operation === 'create exec') return { Id: words[0] }
    if (operation === 'inspect exec') return { ExitCode: request.path.includes('fail') ? 3 : 0 }
    if (operation === 'stop container') calls.push(`stop ${query?.['t'] ?? ''}`.trim())
    if (operation === 'start container') status = 'running'
    if (operation === 'stop container') status = 'exited'
    if (operation !== 'inspect container') return undefined
    const state = { Status: status, Running: status === 'running', ExitCode: 0, Error: '' }
    return { Id: 'c1', State: state, HostConfig: {}, Config: {}, NetworkSettings: { Ports: {} } }
  }
  const stream = async ({ path, signal }: EngineApiRequest): Promise<Readable> => {
    if (!path.includes('slow')) return Readable.from([frame('said\n')])
    const open = new Readable({ read: () => undefined })
    finish = () => void open.push(null)
    signal?.addEventListener('abort', () => open.destroy(new Error('called off')))
    return open
  }
  const engine = { call, find: call, stream } as unknown as Engine
  let changes = 0
  const task = aTask({ spec: { container: { image: 'app:1', stopGraceMs: 5_000, ...container } } })
  const controller = new DockerController(
    task,
    { secret: () => undefined, config: () => undefined, node: () => make(v1.Node, { id: 'n1' }) },
    {
      adapter: new EngineAdapter(engine, clock),
      clock,
      log: new MemoryLog(),
      outOfMemory: new Set(),
      processes: { hasExited: () => false },
      changed: () => void (changes += 1),
    } as unknown as ConstructorParameters<typeof DockerController>[2],
  )
  return { controller, calls, clock, finish: () => finish(), changes: () => changes }
}

const settle = (): Promise<void> => new Promise(resolve => setTimeout(resolve, 10))

t.test(
  'a container remains in the starting state until its post_start commands finish',
  async t => {
    const { controller, calls, finish, changes } = rig({
      postStart: [{ command: ['slow', 'x'] }, { command: ['next'] }],
    })
    await controller.observe()
    await controller.start()
    await settle()
    t.same(calls, ['slow x'])
    t.match(await controller.observe(), { phase: 'running', health: 'starting' })
    finish()
    await settle()
    t.same([calls, changes()], [['slow x', 'next'], 1])
    t.match(await controller.observe(), { phase: 'running', health: '' })
  },
)

t.test(
  'a failed post_start command fails the task and reports the command’s last output',
  async t => {
    const { controller, calls } = rig({
      postStart: [{ command: ['fail'] }, { command: ['next'] }],
      preStop: [{ command: ['bye'] }],
    })
    await controller.observe()
    await controller.start()
    await settle()
    t.same(calls, ['fail', 'stop'])
    const error = 'post_start command 1 exited with code 3: said'
    t.match(await controller.observe(), { phase: 'exited', error })
  },
)

t.test('pre_stop commands run once before the signal, within the grace period', async t => {
  const quick = rig({ preStop: [{ command: ['fail'] }] })
  await quick.controller.start()
  await quick.controller.stop()
  await quick.controller.stop()
  t.same(quick.calls, ['fail', 'stop', 'stop'], 'the container stops although the command fails')
  const slow = rig({ preStop: [{ command: ['slow'] }] })
  await slow.controller.start()
  const stopped = slow.controller.stop()
  await settle()
  slow.clock.advance(5_000)
  await stopped
  t.same(slow.calls, ['slow', 'stop 1'])
})
