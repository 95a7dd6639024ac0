// Goal: one hour of node and container resource usage is recorded in bounded memory and with little
// CPU time.
// Method: run the recorder in virtual time on in-memory kernel files, whose counters the test
// advances.
import t from 'tap'
import type { DiskSpace } from '../../../agent/disk/watermarks.ts'
import { MAX_SAMPLES, SAMPLE_MS } from '../../../agent/usage/time-series.ts'
import { MAX_SLOTS } from '../../../agent/usage/slots.ts'
import { UsageRecorder } from '../../../agent/usage/usage.ts'
import { make } from '../../../proto/codec.ts'
import { type Task, type Usage, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'

const MIB = 1024 * 1024
const [FIRST, SECOND] = ['a'.repeat(64), 'b'.repeat(64)]

function aTask(id: string, pid: number, containerId: string): Task {
  return make(v1.Task, { id, status: { container: { pid, containerId } } })
}

/** A simulated host whose containers use cgroup v1 or v2. */
class Host {
  readonly files = new Map<string, string>()
  /** Paths read since the last sample began. */
  reads: string[] = []
  readonly clock = new SimClock()
  tasks: Task[] = []
  disks: DiskSpace[] = []
  readonly recorder = new UsageRecorder({
    clock: this.clock,
    files: {
      read: path => {
        this.reads.push(path)
        return this.files.get(path)
      },
      link: path => (path === '/proc/self/ns/net' ? 'net:[1]' : this.files.get(path)),
    },
    nodeId: 'n1',
    device: () => 'eth0',
    disks: () => this.disks,
    tasks: () => this.tasks,
  })

  constructor() {
    this.node(0, 0)
  }

  node(busyTicks: number, receivedBytes: number): void {
    this.files
      .set('/proc/stat', `cpu  ${busyTicks} 0 0 900 50 0 0 0 0 0\ncpu0 1 0 0 0 0 0 0\n`)
      .set('/proc/meminfo', 'MemTotal:  8192 kB\nMemFree:  1 kB\nMemAvailable:  2048 kB\n')
      .set('/proc/self/net/dev', traffic('eth0', receivedBytes, 7))
  }

  version2(pid: number, id: string, cpuSeconds: number, receivedBytes = 0): void {
    const dir = `/sys/fs/cgroup/system.slice/docker-${id}.scope`
    this.files
      .set(`/proc/${pid}/cgroup`, `0::/system.slice/docker-${id}.scope/init\n`)
      .set(`/proc/${pid}/ns/net`, 'net:[2]')
      .set(`/proc/${pid}/net/dev`, traffic('eth0', receivedBytes, 2 * receivedBytes))
      .set(`${dir}/cpu.stat`, `usage_usec ${cpuSeconds * 1e6}\nuser_usec 1\n`)
      .set(`${dir}/memory.current`, `${10 * MIB}\n`)
      .set(`${dir}/memory.stat`, `anon 1\ninactive_file ${4 * MIB}\nactive_file 2\n`)
  }

  version1(pid: number, id: string, cpuSeconds: number): void {
    const groups = `4:memory:/docker/${id}\n3:cpu,cpuacct:/docker/${id}\n0::/docker/${id}\n`
    this.files
      .set(`/proc/${pid}/cgroup`, groups)
      .set(`/proc/${pid}/ns/net`, 'net:[1]')
      .set(`/sys/fs/cgroup/cpuacct/docker/${id}/cpuacct.usage`, `${cpuSeconds * 1e9}\n`)
      .set(`/sys/fs/cgroup/memory/docker/${id}/memory.usage_in_bytes`, `${3 * MIB}\n`)
      .set(`/sys/fs/cgroup/memory/docker/${id}/memory.stat`, `total_inactive_file ${MIB}\n`)
  }

  async sample(): Promise<void> {
    this.reads = []
    await this.recorder.sample()
    this.clock.advance(SAMPLE_MS)
  }

  ask(taskIds: string[], stepMs = 0, spanMs = 3_600_000): readonly Usage[] {
    const node = taskIds.length === 0
    return this.recorder.query({ taskIds, node, serviceId: '', spanMs, stepMs }).usages
  }

  slots(serviceId: string, stepMs = 0, spanMs = 3_600_000): readonly Usage[] {
    return this.recorder.query(make(v1.UsageQuestion, { serviceId, spanMs, stepMs })).usages
  }

  /** Replaces all tasks with tasks of services, each of which uses 6 MiB. */
  run(...tasks: readonly (readonly [id: string, serviceId: string, slot: number])[]): void {
    this.version2(11, FIRST, 1)
    this.tasks = tasks.map(([id, serviceId, slot]) => ({
      ...aTask(id, 11, FIRST),
      serviceId,
      slot,
    }))
  }
}

function traffic(name: string, received: number, sent: number): string {
  const line = (device: string, a: number, b: number): string =>
    `${device.padStart(6)}: ${a} 1 0 0 0 0 0 0 ${b} 1 0 0 0 0 0 0\n`
  return `Inter-|\n face |\n${line('lo', 1e9, 1e9)}${line(name, received, sent)}`
}

/**
 * Returns rows of CPU usage, memory, and bytes received and sent per second, without timestamps.
 */
function rowsOf(usage: Usage | undefined): readonly (readonly number[])[] {
  const { buffer, byteOffset, byteLength } = usage?.samples ?? new Uint8Array()
  const floats = new Float32Array(buffer.slice(byteOffset, byteOffset + byteLength))
  return Array.from({ length: floats.length / 5 }, (_, row) => [
    ...floats.subarray(5 * row + 1, 5 * row + 5),
  ])
}

t.test('measures containers under both cgroup v1 and v2', async t => {
  const host = new Host()
  host.tasks = [aTask('t1', 11, FIRST), aTask('t2', 12, SECOND)]
  for (const seconds of [1, 3.5]) {
    host.version2(11, FIRST, seconds, seconds * 1_000)
    host.version1(12, SECOND, seconds)
    await host.sample()
  }
  const [first, second] = host.ask(['t1', 't2'])
  t.same(rowsOf(first), [
    [NaN, 6 * MIB, NaN, NaN],
    [0.5, 6 * MIB, 500, 1_000],
  ])
  t.same(
    rowsOf(second)[1],
    [0.5, 2 * MIB, NaN, NaN],
    'host network traffic is not attributed to the container',
  )
})

t.test('a node reports its fullest disk', async t => {
  const host = new Host()
  t.match(host.ask([]), [{ diskUsedBytes: 0, diskSizeBytes: 0 }])
  host.disks = [
    { path: '/docker', sizeBytes: 100, freeBytes: 50 },
    { path: '/containerd', sizeBytes: 1_000, freeBytes: 100 },
  ]
  t.match(host.ask([]), [{ diskUsedBytes: 900, diskSizeBytes: 1_000 }])
})

t.test('the node is measured as a whole', async t => {
  const host = new Host()
  await host.sample()
  host.node(750, 10_000)
  await host.sample()
  t.same(rowsOf(host.ask([])[0])[1], [1.5, 6 * MIB, 2_000, 0])
})

t.test(
  'continues sampling a restarted container, stops for an exited one, and discards the samples of a removed one',
  async t => {
    const host = new Host()
    host.tasks = [aTask('t1', 11, FIRST)]
    host.version2(11, FIRST, 5)
    await host.sample()
    host.tasks = [aTask('t1', 12, FIRST)]
    host.version2(12, FIRST, 1)
    await host.sample()
    host.files.clear()
    await host.sample()
    t.same(rowsOf(host.ask(['t1'])[0]), [
      [NaN, 6 * MIB, NaN, NaN],
      [NaN, 6 * MIB, 0, 0],
    ])
    host.tasks = []
    await host.sample()
    t.same(host.ask(['t1']), [])
  },
)

t.test('retains one hour of samples, which can be read in steps', async t => {
  const host = new Host()
  host.tasks = [aTask('t1', 11, FIRST)]
  for (let at = 0; at < MAX_SAMPLES + 100; at++) {
    host.version2(11, FIRST, at)
    await host.sample()
  }
  const every = rowsOf(host.ask(['t1'])[0])
  t.equal(every.length, MAX_SAMPLES)
  t.ok(every.every(([cpus = NaN]) => Math.abs(cpus - 0.2) < 1e-6))
  t.equal(rowsOf(host.ask(['t1'], 60_000)[0]).length, 60)
  t.equal(rowsOf(host.ask(['t1'], 0, 20_000)[0]).length, 4)
})

t.test(
  'counts connections from the first accepted one, or all connections if none was accepted',
  async t => {
    const host = new Host()
    host.tasks = [aTask('t1', 11, FIRST), aTask('t2', 12, SECOND), aTask('t3', 13, SECOND)]
    host.version2(11, FIRST, 1)
    host.version2(12, SECOND, 1)
    host.version1(13, SECOND, 1)
    let cpuSeconds = 1
    const counts = (pid: number, accepted: number, reset: number): void => {
      if (pid === 11) host.version2(11, FIRST, (cpuSeconds += 1))
      host.files.set(`/proc/${pid}/net/dev`, traffic('eth0', accepted + reset, 0))
      host.files.set(
        `/proc/${pid}/net/snmp`,
        `Ip: Forwarding\nIp: 1\nTcp: ActiveOpens PassiveOpens CurrEstab InSegs OutRsts\nTcp: 7 ${accepted} 3 99 ${reset}\nUdp: InDatagrams\nUdp: 0\n`,
      )
    }
    counts(11, 0, 30)
    counts(12, 0, 30)
    counts(13, 50, 50)
    await host.sample()
    counts(11, 2, 40)
    await host.sample()
    counts(11, 102, 41)
    counts(12, 0, 90)
    await host.sample()
    t.same(
      host.ask(['t1', 't2', 't3']).map(({ accepted, reset, open }) => [accepted, reset, open]),
      [
        [100, 1, 3],
        [0, 90, 3],
        [0, 0, 0],
      ],
      'host network traffic is not attributed to the container',
    )
  },
)

t.test(
  'reads only the CPU time of an idle container, plus its memory and traffic once a minute',
  async t => {
    const host = new Host()
    host.tasks = [aTask('t1', 11, FIRST)]
    host.version2(11, FIRST, 1)
    await host.sample()
    const memory = `/sys/fs/cgroup/system.slice/docker-${FIRST}.scope/memory.current`
    host.files.set(memory, `${8 * MIB}\n`)
    await host.sample()
    const own = host.reads.filter(path => path.includes(FIRST) || path.startsWith('/proc/11/'))
    t.same(
      own.map(path => path.split('/').at(-1)),
      ['cpu.stat'],
    )
    for (let seconds = 10; seconds <= 60; seconds += 5) await host.sample()
    const bytes = rowsOf(host.ask(['t1'])[0]).map(([, memoryBytes]) => memoryBytes)
    t.equal(bytes[1], 6 * MIB)
    t.equal(bytes.at(-1), 4 * MIB, 'memory reclaimed by the kernel is noticed')
    host.version2(11, FIRST, 2)
    await host.sample()
    t.equal(
      rowsOf(host.ask(['t1'])[0]).at(-1)?.[1],
      6 * MIB,
      'memory is read once the container is active again',
    )
  },
)

const mebibytesOf = (usage: Usage | undefined): readonly number[] =>
  rowsOf(usage).map(([, bytes = NaN]) => bytes / MIB)

t.test('a slot keeps the usage of its replaced tasks for one hour', async t => {
  const host = new Host()
  host.run(['old', 'web', 1], ['other', 'db', 1])
  await host.sample()
  host.run(['old', 'web', 1], ['new', 'web', 1])
  await host.sample()
  host.run(['new', 'web', 1])
  await host.sample()
  t.same(host.slots('web').map(mebibytesOf), [[6, 12, 6]])
  t.match(host.slots('web'), [{ serviceId: 'web', slot: 1, nodeId: 'n1' }])
  t.same(
    host.slots('db', 15_000, 15_000).map(mebibytesOf),
    [[2]],
    'a task that ran for a third of an interval adds a third of its usage to the average',
  )
  for (let at = 0; at < MAX_SAMPLES - 2; at++) await host.sample()
  t.same(host.slots('db'), [], 'old samples do not reappear when the ring buffer wraps')
})

t.test('a crash loop does not displace the history of other services', async t => {
  const host = new Host()
  host.run(['first', 'db', 1])
  await host.sample()
  for (let at = 0; at <= MAX_SLOTS + 1; at++) {
    host.run([`crash${at}`, 'web', 1])
    await host.sample()
  }
  t.equal(host.slots('db').length, 1)
  t.equal(rowsOf(host.slots('web')[0]).length, MAX_SLOTS + 2)
})

t.test('the number of slots with removed tasks is limited', async t => {
  const host = new Host()
  for (let slot = 1; slot <= MAX_SLOTS + 2; slot++) {
    host.run([`run${slot}`, 'job', slot])
    await host.sample()
  }
  host.run()
  await host.sample()
  const slots = host.slots('job').map(({ slot }) => slot)
  t.same([slots.length, Math.min(...slots)], [MAX_SLOTS, 3])
})
