// Goal: containers that bind-mount a volume's directory are found by backups and by the fence.
// Method: use a fake engine client, and tasks whose specs do not name the volume.
import { Readable } from 'node:stream'
import type Dockerode from 'dockerode'
import { Registry } from 'prom-client'
import t from 'tap'
import { LeasedVolumes } from '../../../agent/leased-volumes.ts'
import { dockerVolumes } from '../../../agent/volumes/engine-volumes.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { silentLog } from '../../../runtime/log.ts'
import { systemRandom } from '../../../runtime/random.ts'

const SOURCES = ['/app/database', '/app', '/app/data/db', '/app/data']

t.test('finds the running and starting containers within a directory', async t => {
  const containers = SOURCES.map((Source, at) => ({
    Id: `c${at}`,
    Names: [],
    Labels: {},
    State: { Status: 'running' },
    Mounts: [{ Source, RW: true }],
  }))
  const events = containers.map(({ Id }) =>
    Buffer.from(`${JSON.stringify({ Type: 'container', Actor: { ID: Id } })}\n`),
  )
  const volumes = dockerVolumes({
    listContainers: async () => containers,
    getEvents: async () => Readable.from(events),
    getContainer: (id: string) => ({ inspect: async () => containers.find(({ Id }) => Id === id) }),
  } as unknown as Dockerode)
  t.same(
    (await volumes.running('/app/data')).map(({ id }) => id),
    ['c2', 'c3'],
  )
  Object.assign(containers[2]?.State ?? {}, { Status: 'exited' })
  t.equal((await volumes.running('/app/data')).length, 1, 'the list of a full engine is outdated')
  const seen = await volumes.watchMounts(['/app/data'], new AbortController().signal)
  while (seen() === undefined) await new Promise(setImmediate)
  t.equal(seen(), 'container c2 mounted /app/data')
})

t.test('a lease covers the bind mounts within its directory', async t => {
  const storage = {
    loadVolumeLeases: async () => [{ id: 'l1', volume: 'data', directory: '/app/data' }],
    saveVolumeLeases: async () => undefined,
  }
  const context = {
    clock: new SimClock(),
    log: silentLog,
    random: systemRandom,
    registry: new Registry(),
  }
  const leased = new LeasedVolumes({ ...context, storage, confirmLeases: () => undefined })
  await leased.load()
  const covers = (source: string, bindVolume = ''): boolean => {
    const mounts = [{ type: MountType.BIND, source, bindVolume }]
    return leased.covers(
      make(v1.Task, { spec: { container: { mounts } } }),
      make(v1.Node, {}),
      () => [],
    )
  }
  t.same(
    SOURCES.map(source => covers(source)),
    [false, false, true, true],
  )
  t.ok(covers('/old/data/db', 'data/db'))
})
