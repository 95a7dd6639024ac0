// Goal: a standalone container is not recreated without its files, or restarted with outdated ones.
// Method: run the API with fake engines, and pass the replacement task to the agent's code.
import { text } from 'node:stream/consumers'
import t from 'tap'
import tar from 'tar-stream'
import { repeatUploads } from '../../../../agent/standalone/uploads.ts'
import { taskOf } from '../../../../manager/workloads/containers/reconcile.ts'
import { redact } from '../../../../services/kinds/redact.ts'
import { BODY, ID, image, rig } from './engines.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'

function archiveOf(files: Readonly<Record<string, string>>): Promise<string> {
  const pack = tar.pack()
  for (const [name, data] of Object.entries(files))
    pack.entry({ name, uid: 7, mode: 0o400, mtime: new Date(0) }, data)
  pack.entry({ name: 'dir', type: 'directory', mtime: new Date(0) })
  pack.entry({ name: 'link', type: 'symlink', linkname: 'dir', mtime: new Date(0) })
  pack.finalize()
  return text(pack)
}

t.test('a replacement gets the uploaded files, except for those in volumes', async t => {
  const api = await rig(t, { w1: (line, body) => image(line) ?? { json: body.length } })
  const stored = () => api.store.view(tx => tx.resolve('container', 'box'))
  const upload = async (files: Record<string, string>) =>
    api.ask('PUT', '/containers/box/archive?path=/', await archiveOf(files))
  await api.ask('POST', '/containers/create?name=box', BODY)
  t.same(stored().spec?.uploads, { archives: [] }, 'unlike a container from 0.4')
  const secret = { '/run/secrets/env': 'token'.repeat(20_000) }
  await upload({ ...secret, 'data/db': 'seed', 'app/storage/db': 'seed', 'run/state/db': 'seed' })
  const extracted: string[] = []
  const adapter = {
    inspect: async () =>
      ({
        Mounts: [
          { Name: 'data', Destination: '/data' },
          { Name: 'state', Destination: '/var/run/state' },
        ],
      }) as never,
    linkTarget: async (_id: string, path: string) =>
      ({ '/app/storage': '/data/app', '/var/run': '/run' })[path] ?? '',
    extract: async (_id: string, _query: object, archive: Buffer) =>
      void extracted.push(String(archive)),
  }
  await repeatUploads(adapter, taskOf(stored(), 'next', 2), ID)
  t.ok(extracted.join() === (await archiveOf(secret)))
  t.notOk(redact('container', stored()).spec?.uploads)
  t.same(stored().spec?.task?.placement?.constraints, [])
  const large = { large: 'x'.repeat(300_000) }
  t.equal((await upload(large)).json, (await archiveOf(large)).length)
  await upload({ small: 'x' })
  t.same(stored().spec?.task?.placement?.constraints, ['node.id==w1'])
  t.same(
    stored().spec?.uploads?.archives.map(each => each.tar.length > 0),
    [true, false, true],
  )
  await t.resolves(repeatUploads(adapter, taskOf(stored(), 'next', 2), ID))
})

t.test('an uploaded link does not lead later files into a volume', async t => {
  const pack = tar.pack()
  pack.entry({ name: 'store', type: 'symlink', linkname: '../data' })
  pack.entry({ name: 'store/db' }, 'seed')
  pack.finalize()
  const archives = [{ path: '/app', tar: Buffer.from(await text(pack)) }]
  const task = make(v1.Task, { engine: { config: Buffer.from('{}'), uploads: { archives } } })
  let extracted = ''
  const adapter = {
    inspect: async () => ({ Mounts: [{ Name: 'data', Destination: '/data' }] }) as never,
    linkTarget: async () => '',
    extract: async (_id: string, _query: object, archive: Buffer) =>
      void (extracted += String(archive)),
  }
  await repeatUploads(adapter, task, ID)
  t.same([extracted.includes('../data'), extracted.includes('seed')], [true, false])
})

t.test('a restart stores an edited file, and is rejected if it would use a copy', async t => {
  let [content, source] = ['one', '/app.conf']
  const engine = (line: string) => {
    if (line.includes('/_skein/paths')) return { json: { '/app.conf': 'file' } }
    if (line.endsWith('exec')) return { status: 201, json: { Id: 'session' } }
    if (/restart|kill/.test(line)) return { status: 204 }
    return image(line) ?? { json: { HostConfig: { Binds: [`${source}:/f:ro`], Mounts: null } } }
  }
  const read = async () => ({ data: Buffer.from(content), mode: 0o644 })
  const api = await rig(t, { m1: engine, w1: engine }, undefined, { read })
  const restart = () => api.ask('POST', '/containers/box/restart')
  await api.ask('POST', '/containers/create?name=box', {
    ...BODY,
    HostConfig: { Binds: ['/app.conf:/f:ro'] },
  })
  content = 'two'
  t.equal((await restart()).status, 204)
  source = '/copy'
  t.equal((await restart()).status, 204)
  content = 'three'
  t.match((await restart()).text, '/app.conf has changed')
  const exec = (...Cmd: string[]) => api.ask('POST', '/containers/box/exec', { Cmd })
  const kill = (signal: string) => api.ask('POST', `/containers/box/kill?signal=${signal}`)
  t.match((await exec('caddy', 'reload')).text, '/app.conf has changed')
  t.match((await kill('SIGHUP')).text, '/app.conf has changed')
  t.same([(await exec('pg_dump')).status, (await kill('KILL')).status], [201, 204])
})
