// Goal: a node removes only what Skein brought to it, least recently used first, between the
// watermarks, and reports disk pressure without flapping.
// Method: run a DiskKeeper with an in-memory engine under virtual time.
import t from 'tap'
import { type StoredContainer, engineDirectories } from '../../../agent/disk/engine-storage.ts'
import { diskPressure, isUsedAbove } from '../../../agent/disk/watermarks.ts'
import { SERVICE_ID, TASK_ID } from '../../../agent/executor/docker/labels.ts'
import { evaluateDisk } from '../../../daemon/doctor/engine-disk.ts'
import { RemovalVerdict } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { FakeDisk, SETTINGS, idOf } from './fake-disk.ts'

const GIB = 1024 ** 3

const containerOf = (label: string, taskId: string, serviceId = 's1'): StoredContainer => ({
  Id: `c-${label}`,
  ImageID: idOf(label),
  State: 'exited',
  Labels: { [TASK_ID]: taskId, [SERVICE_ID]: serviceId },
})

async function filled(disk: FakeDisk, otherBytes: number, ms = 6_000): Promise<string> {
  disk.otherBytes = otherBytes
  await disk.wait(ms)
  return disk.labels
}

t.test('collects from the high to the low watermark, least recently used first', async t => {
  const disk = new FakeDisk()
  for (const label of ['a', 'b', 'c', 'd']) await disk.pull(label, 40)
  disk.keeper.tracker.used(idOf('a'))
  t.equal(await filled(disk, 690), 'a b c d')
  await disk.keeper.stop()
  disk.start()
  t.equal(await filled(disk, 700), 'a d', 'also after a restart')
})

t.test("never removes the user's images", async t => {
  const disk = new FakeDisk()
  disk.add('before', 1)
  await disk.pull('before', 1)
  await disk.pull('adopted', 1)
  disk.add('adopted', 1, 'keep:1')
  const build = (): void => {
    disk.add('ours', 1)
    disk.add('concurrent', 1, '')
  }
  const [head, tail] = [idOf('ours').slice(0, 30), idOf('ours').slice(30)]
  t.equal(await disk.request('/grpc', build, head, tail), head + tail, 'the client misses nothing')
  await disk.request('/v1.51/images/ours/tag?repo=more&tag=2', () => disk.add('ours', 1, 'more:2'))
  await disk.request(
    '/images/load',
    () => disk.add('loaded', 1),
    '"Loaded image: loaded:latest\\n"',
  )
  t.equal(await filled(disk, 990, 130_000), 'before adopted concurrent')
})

t.test("removes a classic build's steps, and holds an untagged build briefly", async t => {
  const disk = new FakeDisk()
  const build = (): void => {
    disk.add('step', 1, '')
    disk.add('app', 1, 'app:1', 'step')
  }
  await disk.request('/build', build, ` ---\\u003e ${idOf('step').slice(7, 19)}\n`, idOf('app'))
  await disk.request('/build', () => disk.add('new', 1, ''), idOf('new'))
  t.equal(await filled(disk, 990), 'new')
  t.equal(await filled(disk, 990, 180_000), '')
})

t.test('removes build cache by age, and only on a node that Skein built on', async t => {
  const disk = new FakeDisk()
  disk.cache.push({ bytes: 100, usedAtMs: disk.clock.now() - 5_000 })
  await filled(disk, 800)
  t.equal(disk.cache.length, 1)
  disk.otherBytes = 0
  await disk.request('/grpc', () => disk.add('a', 50), idOf('a'))
  disk.cache.push({ bytes: 50, usedAtMs: disk.clock.now() })
  t.equal(await filled(disk, 700), 'a')
  t.match(disk.cache, { length: 1, 0: { bytes: 50 } })
})

t.test("removes nothing without the leader's permission", async t => {
  const disk = new FakeDisk()
  await disk.pull('a', 100)
  let requests = 0
  disk.review = async () => {
    requests += 1
    throw new StatusError('Unavailable', 'no leader')
  }
  t.equal(await filled(disk, 800, 120_000), 'a')
  t.ok(requests > 1 && requests < 7, 'backs off')
  disk.review = async () => RemovalVerdict.REMOVAL_REVISION_NEEDS
  t.equal(await filled(disk, 890), 'a')
  t.match(disk.keeper.pressure, /^\/docker is nearly full .* stored revisions need images/)
  t.match(disk.keeper.disks, [{ path: '/docker' }])
  disk.review = async () => RemovalVerdict.REMOVAL_ALLOWED
  t.equal(await filled(disk, 890, 40_000), '')
  t.equal(disk.keeper.pressure, '')
})

t.test('keeps an image that a task or a deploy starts to use during the review', async t => {
  const disk = new FakeDisk()
  for (const label of ['task', 'deploy', 'idle']) await disk.pull(label, 1)
  disk.review = async ({ id }) => {
    if (id === idOf('task')) disk.keeper.tracker.used(id)
    if (id === idOf('deploy')) await disk.keeper.tracker.observe('GET', '/images/deploy/json')
    return RemovalVerdict.REMOVAL_ALLOWED
  }
  t.equal(await filled(disk, 900), 'task deploy')
})

t.test('removes containers of finished tasks only under disk pressure', async t => {
  const disk = new FakeDisk()
  for (const label of ['old', 'starting', 'standalone']) await disk.pull(label, 10)
  disk.containers = [
    containerOf('old', 'finished'),
    containerOf('starting', 'live'),
    containerOf('users-image', 'finished'),
    containerOf('standalone', 'finished', ''),
  ]
  t.equal(await filled(disk, 900), 'old starting standalone')
  t.equal(await filled(disk, 960), 'starting standalone')
  t.equal(disk.containers.length, 2)
})

t.test('makes room for an image that is larger than the free space', async t => {
  const disk = new FakeDisk()
  for (const label of ['a', 'b', 'c', 'd']) await disk.pull(label, 190)
  const pull = () => Promise.reject(new Error('write /docker/tmp: no space left on device'))
  await t.rejects(disk.keeper.tracker.fetch('huge', 'registry', pull))
  t.equal(await filled(disk, 0), 'c d')
})

t.test('works while the ledger cannot be written, and can be disabled', async t => {
  const disk = new FakeDisk()
  disk.fs.write = () => Promise.reject(new Error('ENOSPC'))
  await disk.pull('a', 1)
  t.equal(await filled(disk, 990), '')
  const disabled = new FakeDisk({ ...SETTINGS, gcHighPercent: 100, diskPressurePercent: 100 })
  await disabled.pull('a', 1)
  t.equal(await filled(disabled, 999), 'a')
  t.equal(disabled.keeper.pressure, '')
})

t.test('a disk is exhausted well after its pressure has begun', async t => {
  const disk = new FakeDisk()
  const states: boolean[] = []
  for (const bytes of [960, 985, 990, 960]) {
    await filled(disk, bytes)
    states.push(disk.keeper.isExhausted)
  }
  t.strictSame(states, [false, false, true, false])
})

t.test('disk pressure has hysteresis, and large disks are judged by free space', async t => {
  let pressure = ''
  const states = [94, 95.5, 94, 96, 92.5, 94].map(percent => {
    const disk = { path: '/d', sizeBytes: 1e10, freeBytes: (100 - percent) * 1e8 }
    return (pressure = diskPressure([disk], SETTINGS, pressure))
  })
  const full = '/d is nearly full (new tasks require 700MB of free space)'
  t.strictSame(states, ['', full, full, full, '', ''])
  const large = (freeGib: number) => ({ path: '/d', sizeBytes: 1e12, freeBytes: freeGib * GIB })
  t.equal(isUsedAbove(SETTINGS.gcHighPercent, large(10), SETTINGS), false)
  const verdicts = [10, 9, 3].map(gib => evaluateDisk(large(gib), SETTINGS)[0]?.verdict)
  t.strictSame(verdicts, [undefined, 'note', 'fault'])
})

t.test("measures containerd's directory if the images are stored there", async t => {
  const of = (Driver: string, Address: string): readonly string[] =>
    engineDirectories({ Driver, DockerRootDir: '/d', Containerd: { Address } }, '/c')
  t.strictSame(of('overlayfs', '/run/containerd/containerd.sock'), ['/d', '/c'])
  t.strictSame(of('overlayfs', '/var/run/docker/containerd/containerd.sock'), ['/d'])
  t.strictSame(of('overlay2', '/run/containerd/containerd.sock'), ['/d'])
})
