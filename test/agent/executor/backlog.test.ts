// Goal: a server receives its stop signal only after it has accepted its pending connections, or
// after a timeout.
// Method: use the kernel's socket tables for a server that is starved of CPU, in virtual time.
import t from 'tap'
import { countPendingConnections, untilAccepted } from '../../../agent/executor/backlog.ts'
import { DockerController } from '../../../agent/executor/docker/controller.ts'
import type { TaskDeps } from '../../../agent/executor/docker/controller-deps.ts'
import { Processes } from '../../../agent/executor/docker/processes.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { MemoryFs } from '../../../runtime/fs.ts'
import { TaskState } from '../../../proto/index.ts'
import { aTask, advance } from '../builders.ts'

const HEAD =
  '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n'
const TCP = `${HEAD}   0: 0100007F:46B4 00000000:0000 0A 00000000:00000002 00:00000000 00000000     0        0 627566 1 00000000 100 0 0 10 0
   1: 0100007F:46B4 0100007F:E2A8 01 00000000:0000004F 00:00000000 00000000     0        0 0 1 00000000 20 4 0 10 -1
`
const tcp6 = (queue: string): string =>
  `${HEAD}   0: 00000000000000000000000000000000:46B3 00000000000000000000000000000000:0000 0A 00000000:${queue} 00:00000000 00000000     0        0 627565 10 00000000 100 0 0 10 0\n`

const none = (): undefined => undefined

t.test('connections in the accept queues are counted, accepted ones are not', async t => {
  const fs = new MemoryFs()
  t.equal(await countPendingConnections(fs, 7), 0, 'returns 0 for a process that no longer exists')
  await fs.write('/proc/7/net/tcp', TCP)
  t.equal(await countPendingConnections(fs, 7), 2)
  await fs.write('/proc/7/net/tcp6', tcp6('0000000A'))
  t.equal(await countPendingConnections(fs, 7), 12)
  fs.read = async () => Promise.reject(new Error('EINVAL'))
  t.equal(
    await countPendingConnections(fs, 7),
    0,
    'returns 0 for a process that exits during the check',
  )
})

t.test(
  'stops waiting when the server has accepted its pending connections, or at the timeout',
  async t => {
    const clock = new SimClock()
    const fs = new MemoryFs()
    await fs.write('/proc/7/net/tcp6', tcp6('00000009'))
    let ended = 0
    const wait = (): void =>
      void untilAccepted({ fs, clock }, 7, 10_000).then(() => {
        ended += 1
      })
    wait()
    await advance(clock, 4_000)
    t.equal(ended, 0)
    await fs.write('/proc/7/net/tcp6', tcp6('00000000'))
    await advance(clock, 100)
    t.equal(ended, 1)
    await fs.write('/proc/7/net/tcp6', tcp6('00000001'))
    wait()
    await advance(clock, 9_900)
    t.equal(ended, 1)
    await advance(clock, 200)
    t.equal(ended, 2, 'times out for a server that accepts no connections')
  },
)

t.test(
  'the stop signal waits for a healthy server, but not for one that fails its health check',
  async t => {
    const clock = new SimClock()
    const fs = new MemoryFs()
    await fs.write('/proc/7/net/tcp6', tcp6('00000003'))
    const stopped: string[] = []
    const controllerOf = (id: string, health: string): DockerController => {
      const state = { Status: 'running', Running: true, Pid: 7, ExitCode: 0 }
      const inspect = {
        Id: id,
        State: {
          ...state,
          Health: { Status: health, FailingStreak: health === 'healthy' ? 0 : 3, Log: [] },
        },
        Config: {},
        HostConfig: {},
        NetworkSettings: { Ports: {} },
      }
      const adapter = { inspect: async () => inspect, stop: async () => void stopped.push(id) }
      const processes = new Processes({ read: none, link: none })
      const deps = { clock, fs, adapter, processes } as unknown as TaskDeps
      const task = aTask({
        id,
        status: { state: TaskState.RUNNING },
        networks: [{ networkId: 'n', address: '10.0.0.1' }],
      })
      return new DockerController(task, { secret: none, config: none, node: none as never }, deps)
    }
    for (const [id, health] of Object.entries({ good: 'healthy', bad: 'unhealthy' })) {
      const controller = controllerOf(id, health)
      await controller.observe()
      void controller.stop()
    }
    await advance(clock, 1_000)
    t.same(stopped, ['bad'])
    await fs.write('/proc/7/net/tcp6', tcp6('00000000'))
    await advance(clock, 100)
    t.same(stopped, ['bad', 'good'])
  },
)
