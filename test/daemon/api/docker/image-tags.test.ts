// Goal: as on one engine, a name refers to the image that it was last given to.
// Method: run the API with two fake engines that, like Engine 20.10, have one tag time per image,
// and record none for a load or a BuildKit build. The builder is m1.
import { once } from 'node:events'
import { request } from 'node:http'
import { type ServerHttp2Stream, connect, createServer } from 'node:http2'
import { type AddressInfo, type Socket, connect as dial } from 'node:net'
import t, { type Test } from 'tap'
import { writeEntry, writeField } from '../../../../services/docker/buildkit/wire.ts'
import { shortName } from '../../../../services/spec/image.ts'
import { type Engine, rig } from './engines.ts'
import { requestAt } from './fixture.ts'

/** `app:1` is `old` on m1, and was later given to `new` on w1, whose clock is ahead by `skewMs`. */
async function start(t: Test, skewMs = 0) {
  let nowMs = 10
  const engine =
    (names: Map<string, string>, times: Map<string, number>, aheadMs: number): Engine =>
    (line, body) => {
      const { pathname, searchParams: query } = new URL(line.replace(/^\w+ /, 'http://engine'))
      if (pathname === '/build') return { text: query.has('target') ? '{"error":"x"}\n' : '{}\n' }
      if (pathname === '/images/load') {
        const [name = '', id = ''] = body.split(' ')
        names.set(name, id)
        return { text: `{"stream":"Loaded image: ${name}\\n"}\r\n` }
      }
      const [, image = '', action] = /^\/images\/(.+?)(?:\/(json|tag|get))?$/.exec(pathname) ?? []
      const name = shortName(image)
      const Id = times.has(image) ? image : names.get(name)
      if (!Id) return undefined
      if (action === 'get') return { text: `${name} ${Id}` }
      if (action === undefined) return { json: [names.delete(name)] }
      const RepoTags = [...names.keys()].filter(each => names.get(each) === Id)
      const Metadata = { LastTagTime: new Date(times.get(Id) ?? 0).toISOString() }
      if (action === 'json') return { json: { Id, RepoTags, Metadata } }
      names.set(shortName(`${query.get('repo')}:${query.get('tag')}`), Id)
      times.set(Id, ++nowMs + aheadMs)
      return { status: 201 }
    }
  const onBuilder = new Map([['app:1', 'old']])
  const api = await rig(t, {
    m1: engine(onBuilder, new Map([['old', 1]]), 0),
    w1: engine(new Map([['app:1', 'new']]), new Map([['new', 2 + skewMs]]), skewMs),
  })
  const idOf = async (name: string): Promise<string> =>
    ((await api.ask('GET', `/images/${name}/json`)).json as { Id: string }).Id
  const post = (path: string, body = '') => requestAt(api.path, 'POST', path, body)
  return { ...api, onBuilder, idOf, post }
}

for (const skewMs of [0, 60_000])
  for (const path of ['/build?t=app:1', '/images/load', '/images/old/tag?repo=app&tag=1'])
    t.test(`${path} returns a name to an old image, with a skew of ${skewMs} ms`, async t => {
      const { idOf, post, asked } = await start(t, skewMs)
      await post('/build?t=app:1&target=broken')
      t.equal(await idOf('app:1'), 'new', 'a failed build changes nothing')
      await post(path, 'app:1 old')
      t.equal(await idOf('app:1'), 'old')
      t.equal(asked.join().includes('/get'), skewMs > 0, 'copies only if necessary')
    })

t.test('a tag neither follows nor revives an outdated name', async t => {
  const { idOf, post, onBuilder } = await start(t)
  await post('/images/app:1/tag?repo=app&tag=2')
  t.notOk(onBuilder.has('app:2'))
  await post('/images/old/tag?repo=app&tag=0')
  t.strictSame(await Promise.all(['app:0', 'app:1', 'app:2'].map(idOf)), ['old', 'new', 'new'])
  await post('/images/app:1/tag?repo=app&tag=0')
  t.equal(onBuilder.get('app:0'), 'new', 'FROM gets the new image')
})

function framed(message: Buffer): Buffer {
  return Buffer.concat([Buffer.from([0, 0, 0, 0, message.length]), message])
}

for (const [format, exporter] of Object.entries({
  old: Buffer.concat([writeField(3, 'moby'), writeEntry(4, 'name', 'app:1')]),
  new: writeField(13, writeField(1, 'image'), writeEntry(2, 'name', 'b,docker.io/library/app:1')),
}))
  t.test(`a cached BuildKit build has its name when it ends (${format} format)`, async t => {
    const { path, calls, idOf } = await start(t)
    const buildKit = createServer().on('stream', (stream: ServerHttp2Stream, { id, status }) => {
      stream.respond({ ':status': 200 }, { waitForTrailers: true })
      stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': status }))
      stream.resume().end(framed(writeEntry(1, 'containerimage.digest', String(id))))
    })
    await once(buildKit.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => buildKit.close())
    const upstream = dial((buildKit.address() as AddressInfo).port, '127.0.0.1')
    const original = { ...calls }
    calls.call = async () => ({ status: 101, headers: {}, output: upstream, input: upstream })
    const headers = { connection: 'Upgrade', upgrade: 'h2c' }
    const upgrade = request({ socketPath: path, method: 'POST', path: '/grpc', headers }).end()
    const [, socket, head] = (await once(upgrade, 'upgrade')) as [unknown, Socket, Buffer]
    Object.assign(calls, original)
    socket.unshift(head)
    const client = connect('http://buildkit', { createConnection: () => socket })
    const solve = async (id: string, status: string): Promise<string> => {
      const call = { ':method': 'POST', ':path': '/moby.buildkit.v1.Control/Solve', id, status }
      const [trailers] = await once(client.request(call).end(framed(exporter)).resume(), 'trailers')
      t.equal(trailers['grpc-status'], status)
      return idOf('app:1')
    }
    t.equal(await solve('old', '2'), 'new', 'a failed build')
    t.equal(await solve('only-pushed', '0'), 'new', 'a build that was not stored')
    t.equal(await solve('old', '0'), 'old')
    // The client's connection ends with that of the engine.
    upstream.end()
    await new Promise(resolve => client.on('error', resolve).once('close', resolve))
  })
