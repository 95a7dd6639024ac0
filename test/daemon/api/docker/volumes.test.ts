// Goal: `docker volume` shows the cluster's volumes. A volume without data has no node, and a
// volume in use is not removed.
// Method: run the API with an in-memory store and fake engines.
import t from 'tap'
import { setAside } from '../../../../manager/state/set-aside.ts'
import { make } from '../../../../proto/codec.ts'
import { MountType, v1 } from '../../../../proto/index.ts'
import { rig } from './engines.ts'
import { dockerApi } from './fixture.ts'

const listing =
  (...names: readonly string[]) =>
  (line: string) =>
    line.startsWith('GET /volumes') && !line.includes('/volumes/')
      ? { json: { Volumes: names.map(Name => ({ Name, Driver: 'local' })) } }
      : line.startsWith('DELETE /volumes/')
        ? { status: names.includes(line.split('/').at(-1) ?? '') ? 204 : 404 }
        : undefined

t.test('a new volume is listed immediately and has no node', async t => {
  const api = await rig(t, { m1: listing('old', 'skein-move-1'), w1: listing() })
  const body = { Name: 'new', DriverOpts: {}, Labels: { a: 'b' } }
  const made = await api.ask('POST', '/volumes/create', body)
  t.match(made, {
    status: 201,
    json: {
      Name: 'new',
      Driver: 'local',
      Labels: { a: 'b' },
      Options: null,
      Scope: 'local',
      Mountpoint: '/var/lib/docker/volumes/new/_data',
    },
  })
  t.notOk(
    api.asked.some(line => line.includes('POST')),
    'the volume is not created on any engine',
  )
  t.same((await api.ask('GET', '/volumes/new')).json, made.json)
  t.match((await api.ask('POST', '/volumes/create', body)).status, 201, 'again')
  const { json } = await api.ask('GET', '/volumes')
  t.match(json, {
    Volumes: [{ Name: 'new' }, { Name: 'old', Status: { node: 'host-m1' } }],
    Warnings: ['node host-w2 is down'],
  })
  const filtered = async (filters: object): Promise<unknown> => {
    const query = encodeURIComponent(JSON.stringify(filters))
    const answer = await api.ask('GET', `/volumes?filters=${query}`)
    return (answer.json as { Volumes: { Name: string }[] }).Volumes.map(({ Name }) => Name)
  }
  t.same(
    await filtered({ label: ['a=b'] }),
    ['new', 'old'],
    'engines apply the filter to their own volumes',
  )
  t.same(await filtered({ label: ['a=c'] }), ['old'])
  t.same(await filtered({ dangling: ['false'] }), ['old'])
  t.equal((await api.ask('DELETE', '/volumes/new')).status, 204)
  t.equal((await api.ask('GET', '/volumes/new')).status, 404)
  t.equal((await api.ask('DELETE', '/volumes/new')).status, 404)
})

t.test("a checkpoint's copy can be neither inspected nor removed", async t => {
  const name = 'skein-move-checkpoint-1-0'
  const api = await rig(t, {
    m1: line => (line === `GET /volumes/${name}` ? { json: { Name: name } } : listing(name)(line)),
    w1: listing(),
  })
  t.equal((await api.ask('GET', `/volumes/${name}`)).status, 404)
  t.equal((await api.ask('DELETE', `/volumes/${name}?force=1`)).status, 409)
  t.notOk(api.asked.some(line => line.includes('DELETE')))
})

t.test("rejects invalid volumes at creation, with Docker Engine's error messages", async t => {
  const api = await rig(t, { m1: listing(), w1: listing() })
  const refused: readonly (readonly [object, string])[] = [
    [{ Name: 'a' }, 'volume name is too short'],
    [{ Name: 'skein-move-checkpoint-1-0' }, 'is reserved for checkpoints'],
    [{ Name: 'a/b' }, '"a/b" includes invalid characters'],
    [{ Name: 'nfs', DriverOpts: { type: 'nfs' } }, 'missing required option: "device"'],
    [{ Name: 'nfs', DriverOpts: { colour: 'red' } }, 'invalid option: "colour"'],
    [{ Name: 'nfs', Driver: 'sshfs' }, 'create nfs: error looking up volume plugin sshfs'],
    [{ Name: 'nfs', ClusterVolumeSpec: { Group: 'x' } }, 'cluster volumes'],
  ]
  for (const [body, message] of refused) {
    const { status, json } = await api.ask('POST', '/volumes/create', body)
    t.ok(status >= 400)
    t.match((json as { message: string }).message, message)
  }
  const { json } = await api.ask('POST', '/volumes/create', {})
  t.match(json, { Name: /^[0-9a-f]{64}$/ }, 'a name is generated')
})

t.test('does not remove a volume that a service uses', async t => {
  const api = await rig(t, { m1: listing('data', 'spare'), w1: listing('data') })
  await api.store.update(tx => {
    const copies = [{ nodeId: 'm1' }, { nodeId: 'w2' }]
    for (const name of ['data', 'spare'])
      tx.create('volume', make(v1.Volume, { id: name, spec: { annotations: { name } }, copies }))
    const mounts = [{ type: MountType.VOLUME, source: 'data', target: '/data' }]
    const spec = { annotations: { name: 'db' }, task: { container: { image: 'x', mounts } } }
    tx.create('service', make(v1.Service, { id: 's1', spec }))
  })
  t.match(await api.ask('DELETE', '/volumes/data?force=1'), {
    status: 409,
    json: { message: 'remove data: volume is in use - [service db]' },
  })
  t.match(await api.ask('DELETE', '/volumes/spare'), {
    status: 400,
    json: { message: /node host-w2, which holds the volume's data, is down/ },
  })
  t.notOk(api.asked.some(line => line.includes('DELETE')))
  t.equal((await api.ask('DELETE', '/volumes/spare?force=1')).status, 204)
})

t.test("says how to remove a volume that a stopped task's container refers to", async t => {
  const message = 'remove data: volume is in use - [c1]'
  const api = await rig(t, {
    m1: line => (line.startsWith('DELETE') ? { status: 409, json: { message } } : undefined),
    w1: listing(),
  })
  await api.ask('POST', '/volumes/create', { Name: 'data' })
  t.match(await api.ask('DELETE', '/volumes/data'), {
    status: 409,
    json: { message: /in use - \[c1\]; .*"docker ps -a --filter volume=data"/ },
  })
})

t.test('prune keeps mounted volumes, and keeps named volumes unless all=true', async t => {
  const anonymous = 'a'.repeat(64)
  const volume = (Name: string, RefCount: number) => ({
    Name,
    Labels: null,
    UsageData: { Size: 7, RefCount },
  })
  const Volumes = [volume('data', 0), volume('db', 0), volume(anonymous, 0), volume('b', 1)]
  // Add the temporary volume that exists while a volume move is in progress.
  Volumes.push(volume('skein-move-1', 0))
  const engine = (line: string) =>
    line.startsWith('DELETE')
      ? { status: 204 }
      : { json: line === 'GET /system/df' ? { Volumes } : { VolumesDeleted: ['by itself'] } }
  const api = await rig(t, { m1: () => ({ json: {} }), w1: engine })
  await api.store.update(tx => {
    const node = tx.get('node', 'w1')
    if (!node) throw new Error('node w1 not found')
    const description = make(v1.NodeDescription, { engine: { apiVersion: '1.41' } })
    tx.update('node', { ...node, description })
    const mounts = [{ type: MountType.VOLUME, source: 'db', target: '/data' }]
    const spec = { annotations: { name: 'db' }, task: { container: { image: 'x', mounts } } }
    tx.create('service', make(v1.Service, { id: 's1', spec }))
    for (const name of ['db', 'data', 'unmade'])
      tx.create(
        'volume',
        make(v1.Volume, {
          id: name,
          spec: { annotations: { name } },
          copies: name === 'unmade' ? [] : [{ nodeId: 'w1' }],
        }),
      )
  })
  const { json } = await api.ask('POST', '/v1.51/volumes/prune')
  t.strictSame(json, { VolumesDeleted: [anonymous], SpaceReclaimed: 7 })
  const all = encodeURIComponent(JSON.stringify({ all: ['true'] }))
  const pruned = await api.ask('POST', `/v1.51/volumes/prune?filters=${all}`)
  t.strictSame(pruned.json, { VolumesDeleted: ['data', anonymous, 'unmade'], SpaceReclaimed: 14 })
  t.same(
    api.store.view(tx => tx.list('volume').map(({ id }) => id)),
    ['db'],
  )
})

t.test('a volume created without a name is pruned, unless a service mounts it', async t => {
  const Volumes: object[] = []
  const api = await rig(t, {
    m1: line => (line.startsWith('POST') ? { json: {} } : undefined),
    w1: line => {
      if (line.startsWith('DELETE')) return { status: 204 }
      if (line.startsWith('POST /volumes/prune')) return { json: {} }
      return line === 'GET /system/df' ? { json: { Volumes } } : undefined
    },
  })
  const create = async (Name = ''): Promise<string> =>
    ((await api.ask('POST', '/volumes/create', { Name })).json as { Name: string }).Name
  const [unused, filled, mounted] = [await create(), await create(), await create()]
  await create('a'.repeat(64))
  const Labels = { 'com.docker.volume.anonymous': '' }
  t.match((await api.ask('GET', `/volumes/${unused}`)).json, { Labels })
  await api.store.update(tx => {
    for (const Name of [filled, mounted]) {
      const { copies } = make(v1.Volume, { copies: [{ nodeId: 'w1' }] })
      tx.update('volume', { ...tx.resolve('volume', Name), copies })
      Volumes.push({ Name, Labels, UsageData: { Size: 7, RefCount: 0 } })
    }
    const mounts = [{ type: MountType.VOLUME, source: mounted, target: '/data' }]
    const spec = { annotations: { name: 'db' }, task: { container: { image: 'x', mounts } } }
    tx.create('service', make(v1.Service, { id: 's1', spec }))
  })
  const { json } = await api.ask('POST', '/volumes/prune')
  const { VolumesDeleted: deleted } = json as { VolumesDeleted: string[] }
  t.strictSame(deleted, [filled, unused])
  t.equal(api.store.view(tx => tx.list('volume')).length, 2)
})

t.test('a prune spares the anonymous volumes that a service keeps', async t => {
  const Labels = { 'com.docker.volume.anonymous': '' }
  const [kept, old] = ['a'.repeat(64), 'b'.repeat(64)]
  const Volumes = [kept, old].map(Name => ({ Name, Labels, UsageData: { Size: 7, RefCount: 0 } }))
  const api = await rig(t, {
    m1: line => (line.startsWith('DELETE') ? { status: 204 } : { json: { Volumes } }),
    w1: () => ({ json: {} }),
  })
  const keptVolumes = { slots: [{ slot: 1, nodeId: 'm1', volumes: { '/data': kept } }] }
  const service = make(v1.Service, { id: 's1', spec: { annotations: { name: 'db' } }, keptVolumes })
  await api.store.update(tx => tx.create('service', service))
  const { json } = await api.ask('POST', '/volumes/prune')
  t.strictSame(json, { VolumesDeleted: [old], SpaceReclaimed: 7 })
})

t.test('a prune spares an anonymous volume that is set aside', async t => {
  const [aside, old] = ['a'.repeat(64), 'b'.repeat(64)] as const
  const Labels = { 'com.docker.volume.anonymous': '' }
  const Volumes = [aside, old].map(Name => ({ Name, Labels, UsageData: { Size: 7, RefCount: 0 } }))
  const api = await rig(t, {
    m1: () => ({ json: {} }),
    w1: line => (line.startsWith('DELETE') ? { status: 204 } : { json: { Volumes } }),
  })
  const origin = { from: 'db.1:/data', owner: 'db', reason: 'left by a task', atMs: 1 }
  await api.store.update(tx => setAside(tx, { ...origin, id: aside, name: aside, nodeId: 'w1' }))
  for (const path of ['/volumes/prune', PRUNE_ALL])
    t.match((await api.ask('POST', path)).json, { VolumesDeleted: [old], SpaceReclaimed: 7 })
})

t.test('a prune waits for the report that --rm has removed a container', async t => {
  const Labels = { 'com.docker.volume.anonymous': '' }
  const names = ['a'.repeat(64), 'b'.repeat(64)]
  const Volumes = names.map(Name => ({ Name, Labels, UsageData: { Size: 7, RefCount: 0 } }))
  const api = await rig(t, {
    m1: () => ({ json: {} }),
    w1: line => {
      if (line === 'GET /system/df') void api.store.update(tx => tx.delete('task', 'c0'))
      return line.startsWith('DELETE') ? { status: 204 } : { json: { Volumes } }
    },
  })
  await api.store.update(tx => {
    for (const [index, name] of names.entries()) {
      const spec = { annotations: { name, labels: Labels } }
      tx.create('volume', make(v1.Volume, { id: name, spec, copies: [{ nodeId: 'w1' }] }))
      const config = Buffer.from(JSON.stringify({ HostConfig: { Binds: [`${name}:/data`] } }))
      const id = `c${index}`
      const task = { id, containerWorkloadId: id, serviceName: id, nodeId: 'w1' }
      tx.create('task', make(v1.Task, { ...task, engine: { config } }))
    }
  })
  const { json } = await api.ask('POST', '/volumes/prune')
  t.strictSame(json, { VolumesDeleted: [names[0]], SpaceReclaimed: 7 }, 'the other is still used')
})

t.test("a drill does not let a plugin delete production's volume", async t => {
  const engine = (line: string) =>
    line.startsWith('GET /volumes/')
      ? { json: { Driver: line.endsWith('/san') ? 'netapp' : 'local' } }
      : listing('san', 'own')(line)
  const api = await rig(t, { m1: listing(), w1: engine })
  t.equal((await api.ask('DELETE', '/volumes/san')).status, 204)
  await api.store.update(tx => tx.update('cluster', { ...tx.cluster(), drill: true }))
  api.asked.length = 0
  t.match(JSON.stringify(await api.ask('DELETE', '/volumes/san')), /--drill/)
  t.equal((await api.ask('DELETE', '/volumes/own')).status, 204)
  t.same(
    api.asked.filter(line => line.includes('DELETE')),
    ['w1 DELETE /volumes/own'],
    'only engines that have confirmed a local volume get the request',
  )
})

t.test('only a prune of all volumes removes the files of removed global services', async t => {
  const engine = (line: string) => ({ json: line.includes('kept-files') ? ['kept-files/x'] : [] })
  const api = await rig(t, { m1: engine, w1: () => ({ json: {} }) })
  const prune = async (filters: object): Promise<unknown> =>
    (
      await api.ask(
        'POST',
        `/v1.51/volumes/prune?filters=${encodeURIComponent(JSON.stringify(filters))}`,
      )
    ).json
  for (const filters of [{}, { all: ['true'], label: ['a=b'] }])
    t.same(await prune(filters), { VolumesDeleted: [], SpaceReclaimed: 0 })
  t.match(await prune({ all: ['true'] }), { VolumesDeleted: ['kept-files/x'] })
})

const PRUNE_ALL = `/v1.51/volumes/prune?filters=${encodeURIComponent('{"all":["true"]}')}`

t.test('a prune keeps the files of a container whose service is unknown', async t => {
  const json = [{ Labels: { 'io.skein.service.name': 'newer' } }, { Labels: null }]
  const engine = (listed: object) => (line: string) =>
    line === 'GET /containers/json?all=1' ? listed : { json: {} }
  const api = await rig(t, { m1: engine({ json }), w1: engine({ status: 500 }) })
  await api.ask('POST', PRUNE_ALL)
  t.same(
    api.asked.filter(line => line.includes('kept-files')),
    ['m1 POST /_skein/kept-files/prune?newer'],
  )
})

t.test('a caller who is limited to some stacks prunes no files', async t => {
  for (const scope of [{}, { hidesForeign: true }, { prunableVolumes: new Set(['own']) }]) {
    const { calls, asked } = await rig(t, { m1: () => ({ json: [] }) })
    await (await dockerApi(t, { engines: calls, scope })).ask('POST', PRUNE_ALL)
    t.equal(
      asked.some(line => line.includes('kept-files')),
      Object.keys(scope).length === 0,
    )
  }
})

t.test('removing the entry of a set-aside container removes only that container', async t => {
  const [containerId, name] = ['c'.repeat(64), 'box.set-aside-cccccccccccc']
  const api = await rig(t, { m1: listing(), w1: () => ({ status: 204 }) })
  const data = { id: 'v1', name, nodeId: 'w1', from: 'box', owner: '', reason: 'r', atMs: 1 }
  await api.store.update(tx => setAside(tx, { ...data, containerId }))
  t.equal((await api.ask('DELETE', `/volumes/${name}`)).status, 204)
  t.strictSame(
    [api.asked.filter(line => line.includes('DELETE')), api.store.view(tx => tx.list('volume'))],
    [[`w1 DELETE /containers/${containerId}`], []],
  )
})
