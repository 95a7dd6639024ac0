// Goal: a task runs as soon as it can serve and no sooner, and closed ports are reported.
// Method: run the task manager and the controller against an in-memory engine and /proc, under
// virtual time.
import { createServer, type AddressInfo } from 'node:net'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import t, { type Test } from 'tap'
import { DockerController } from '../../../agent/executor/docker/controller.ts'
import { readListeners, readSockets } from '../../../agent/executor/listeners.ts'
import { TaskManager } from '../../../agent/task/task-manager.ts'
import { make } from '../../../proto/codec.ts'
import { PortProtocol, type TaskInit, TaskState, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { systemKernelFiles } from '../../../runtime/kernel-files.ts'
import { MemoryLog } from '../../../runtime/log.ts'
import { seededRandom } from '../../../runtime/random.ts'
import { aTask } from '../builders.ts'

const { STARTING, RUNNING } = TaskState
const ROUTED = { routePorts: [80], portWait: { ports: [80], limitMs: 30_000 } }
const [PORT_80, PORT_22] = ['00000000:0050', '00000000:0016']
const CHECKED = { Healthcheck: { Test: ['CMD-SHELL', 'check'] } }

function rig(t: Test, init: TaskInit, Config: object = {}, HostConfig: object = {}) {
  const context = { clock: new SimClock(), log: new MemoryLog(), random: seededRandom(1) }
  const app = {
    sockets: ['0B00007F:9000'],
    udp: ['0B00007F:1000', '00000000:D000'],
    reports: 0,
    resets: 0,
    scans: 0,
    isWell: false,
    isAlive: true,
    probes: [] as unknown[],
  }
  const Health = 'Healthcheck' in Config ? { Status: 'starting' } : undefined
  const State = { Status: 'running', Running: true, Pid: 7, ExitCode: 0, Error: '', Health }
  const read = (path: string): string | undefined => {
    if (path.endsWith('snmp')) return `Tcp: OutRsts\nTcp: ${app.resets}`
    if (path.endsWith('udp'))
      return app.udp.map(socket => ` 0: ${socket} 00000000:0000 07 0:0 `).join('\n')
    if (path !== '/proc/7/net/tcp') return undefined
    app.scans += 1
    return app.sockets.map(socket => ` 0: ${socket} 00000000:0000 0A 0:0 `).join('\n')
  }
  const task = aTask({ status: { state: STARTING }, ...init })
  const controller = new DockerController(
    task,
    { secret: () => undefined, config: () => undefined, node: () => make(v1.Node, {}) },
    {
      ...context,
      adapter: {
        inspect: async () => ({
          Id: 'c1',
          State,
          HostConfig,
          Config,
          NetworkSettings: { Ports: {} },
        }),
        succeeds: async (_id: string, command: unknown) =>
          app.probes.push(command) > 0 && app.isWell,
      },
      kernelFiles: { read },
      processes: { hasExited: () => false, isRunning: () => app.isAlive },
      changed: () => manager.poke(),
    } as unknown as ConstructorParameters<typeof DockerController>[2],
  )
  const manager: TaskManager = new TaskManager(task, {
    ...context,
    controller,
    onStatus: () => void app.reports++,
    onPhase() {},
  })
  t.teardown(() => manager.stop())
  manager.poke()
  const after = async (seconds: number) => {
    for (let ms = 0; ms < seconds * 1_000; ms += 100) {
      context.clock.advance(100)
      await new Promise(resolve => setImmediate(resolve))
    }
    return manager.task.status
  }
  return { app, after }
}

t.test('a task runs once it listens, and reports a port that closes later', async t => {
  const { app, after } = rig(t, ROUTED)
  t.has(await after(8), { state: STARTING, reason: 'awaiting-port', error: '' })
  app.sockets = [PORT_80]
  t.has(await after(1), { state: RUNNING, reason: '', container: { listeners: { ports: [80] } } })
  app.scans = 0
  await after(60)
  t.equal(app.scans, 0, 'a working task costs no scan of the socket table')
  Object.assign(app, { sockets: [], resets: 1 })
  t.match(await after(11), { state: RUNNING, error: /^nothing listens on port 80/ })
})

t.test('a task that never listens runs after the limit, and names its ports', async t => {
  const { app, after } = rig(t, ROUTED)
  app.sockets.push(PORT_22)
  const error = 'nothing listens on port 80; the container listens on port 22'
  t.has(await after(29), { state: STARTING, error })
  t.has(await after(3), { state: RUNNING, error })
  app.sockets.push(PORT_80)
  t.has(await after(5), { error: '' })
})

t.test('a required port is awaited beyond the limit', async t => {
  const { app, after } = rig(t, { ...ROUTED, portWait: { ...ROUTED.portWait, required: true } })
  app.sockets = ['0100007F:0050']
  t.match(await after(32), { state: STARTING, reason: 'not-listening', error: /only at localhost/ })
  app.sockets = [PORT_80]
  t.has(await after(2), { state: RUNNING, error: '' })
})

t.test('a port that is no longer declared does not shorten the wait for its successor', async t => {
  const portWait = { ports: [80], limitMs: 120_000, required: true }
  const { app, after } = rig(t, { ...ROUTED, portWait })
  app.sockets = [PORT_22]
  t.has(await after(40), { state: STARTING, reason: 'awaiting-port' })
  app.sockets.push(PORT_80)
  t.has(await after(2), { state: RUNNING, error: '' })
})

t.test('a first task runs as soon as one of its published ports is open', async t => {
  const endpoint = { spec: { ports: [{ target: 22 }, { target: 80 }] } }
  const portWait = { ports: [22, 80], limitMs: 10_000, anyPort: true }
  const { app, after } = rig(t, { endpoint, portWait })
  t.has(await after(2), { state: STARTING })
  app.sockets = [PORT_80]
  t.has(await after(0.5), { state: RUNNING, error: '' })
})

t.test('one of several published ports is enough after a while', async t => {
  const endpoint = { spec: { ports: [{ target: 22 }, { target: 80 }] } }
  const { app, after } = rig(t, {
    endpoint,
    portWait: { ports: [22, 80], limitMs: 120_000, required: true },
  })
  app.sockets = [PORT_22]
  t.has(await after(9), { state: STARTING })
  t.has(await after(20), { state: RUNNING, error: '' })
})

t.test('a new version whose process is gone does not run while the engine lags', async t => {
  const { app, after } = rig(t, { ...ROUTED, portWait: { ...ROUTED.portWait, required: true } })
  app.isAlive = false
  t.has(await after(8), { state: STARTING })
  t.has(await after(4), { state: RUNNING }, 'the agent may be unable to see the process')
})

t.test('new UDP ports and sandboxed containers are not checked', async t => {
  const endpoint = { spec: { ports: [{ target: 53, protocol: PortProtocol.UDP }] } }
  for (const { after } of [rig(t, { endpoint }), rig(t, ROUTED, {}, { Runtime: 'runsc' })])
    t.has(await after(20), { state: RUNNING, error: '' })
})

t.test('the health check is probed ahead of the engine until it passes', async t => {
  const { app, after } = rig(t, {}, CHECKED)
  t.has(await after(6), { state: STARTING })
  app.isWell = true
  t.has(await after(2), { state: RUNNING, container: { health: 'starting' } })
  t.strictSame(app.probes.splice(0)[0], ['/bin/sh', '-c', 'check'])
  await after(60)
  t.strictSame(app.probes, [])
})

t.test('a database is not probed while it initializes without a port', async t => {
  const { app, after } = rig(t, {}, { ...CHECKED, ExposedPorts: { '80/tcp': {} } })
  app.isWell = true
  t.has(await after(5), { state: STARTING })
  app.sockets = [PORT_80]
  t.has(await after(2), { state: RUNNING })
})

t.test("reads the real kernel's socket table", async t => {
  const servers = [createServer().listen(0), createServer().listen(0, '127.0.0.1')]
  t.teardown(() => servers.forEach(server => server.close()))
  await Promise.all(servers.map(server => once(server, 'listening')))
  const [open = 0, local = 0] = servers.map(server => (server.address() as AddressInfo).port)
  const found = readListeners(systemKernelFiles, process.pid)
  t.ok(found?.ports.includes(open))
  t.ok(found?.loopbackPorts.includes(local))
  const udp = createSocket('udp4').bind(0, '127.0.0.1')
  t.teardown(() => void udp.close())
  await once(udp, 'listening')
  const names = [`${udp.address().port}/udp`]
  t.same(readSockets(systemKernelFiles, process.pid, names), { open: [], loopback: names })
})

const NAMED = { networks: [{ networkId: 'net' }] }
const replacing = (names: string[], failsIfClosed = false): TaskInit => ({
  ...NAMED,
  portWait: { limitMs: 30_000, inherited: { names, failsAtLoopback: true, failsIfClosed } },
})

t.test('undeclared ports cost one report, and no steady polling', async t => {
  const { app, after } = rig(t, NAMED)
  t.has(await after(0.5), { state: RUNNING })
  app.reports = 0
  await after(3)
  app.sockets.push(PORT_80)
  app.udp.push(PORT_22)
  const sockets = { names: ['80/tcp', '22/udp'], isPrompt: true }
  t.same((await after(1_200))?.container?.sockets, sockets)
  t.has(app, { reports: 1, scans: 9 })
})

t.test('a replacement waits for as many ports as its predecessor had', async t => {
  const { app, after } = rig(t, replacing(['80/tcp', '41234/tcp']))
  app.sockets.push('00000000:B000')
  t.has(await after(20), { state: STARTING, reason: 'awaiting-port' })
  app.sockets.push(PORT_22)
  t.has(await after(2), { state: RUNNING, error: '' })
})

t.test('a standby, and a version with fewer ports, run after the limit', async t => {
  const fewer = rig(t, replacing(['22/tcp', '80/tcp'], true))
  fewer.app.sockets = [PORT_22, '0100007F:0050']
  for (const { after } of [fewer, rig(t, replacing(['80/tcp']))]) {
    t.has(await after(29), { state: STARTING })
    t.has(await after(3), { state: RUNNING, error: '' })
  }
})

t.test('a health check overrides undeclared ports', async t => {
  for (const sockets of [[], ['0100007F:0050']]) {
    const { app, after } = rig(t, replacing(['80/tcp'], true), CHECKED)
    Object.assign(app, { isWell: true, sockets })
    t.has(await after(3), { state: RUNNING })
  }
})

t.test('no other port stands in for a published UDP port', async t => {
  const endpoint = { spec: { ports: [{ target: 80, protocol: PortProtocol.UDP }] } }
  const { app, after } = rig(t, { ...replacing(['80/udp'], true), endpoint, networks: [] })
  Object.assign(app, { sockets: [PORT_80], udp: [PORT_22] })
  t.match(await after(32), { reason: 'not-listening', error: /^nothing listens on 80.udp/ })
  app.udp = [PORT_80]
  t.has(await after(2), { state: RUNNING, error: '' })
})

t.test('undeclared ports delay a task by 30 s at most', async t => {
  for (const sockets of [[], ['0100007F:0050']]) {
    const portWait = { limitMs: 30_000, inherited: { names: ['80/tcp'] } }
    const { app, after } = rig(t, { ...NAMED, portWait })
    app.sockets = sockets
    t.has(await after(29), { state: STARTING, reason: 'awaiting-port' })
    t.has(await after(3), { state: RUNNING, error: '' })
  }
})

t.test('the new target of a published port is awaited beside an open route', async t => {
  const portWait = { ports: [80, 22], retargeted: [22], limitMs: 30_000, required: true }
  const { app, after } = rig(t, { ...ROUTED, portWait })
  app.sockets = [PORT_80]
  t.match(await after(32), { state: STARTING, reason: 'not-listening', error: /on port 22/ })
})
