// Goal: a backup with content restores the current images and project files on an empty host, and
// damage or missing content is reported.
// Method: export through the leader's relay, and upload the result to a host with a fake engine.
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer, text } from 'node:stream/consumers'
import t from 'tap'
import { BundleStore } from '../../../agent/bundles/store.ts'
import { settingsUpdate } from '../../../cli/backup/settings.ts'
import { upload as sendFile } from '../../../cli/upload.ts'
import { receiveStream } from '../../../daemon/api/local/streams.ts'
import { exportContent, importContent } from '../../../daemon/member/backup-content.ts'
import { engineHandlers } from '../../../manager/nodes/engines/relay.ts'
import { make } from '../../../proto/codec.ts'
import { readContentFile } from '../../../proto/content-file.ts'
import { type RestoreChunk, type StreamFrame, v1 } from '../../../proto/index.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { MemoryFs } from '../../../runtime/fs.ts'
import { aSpec, caller } from '../api/fixture.ts'
import { aBundle, contentWorld } from './content-world.ts'

t.test('restores the content of the current specs', async t => {
  const { deps, store, node, upload, run, signal } = await contentWorld(t)
  const [current, old] = [aBundle('a', 'b'.repeat(2 ** 20)), aBundle('old')]
  for (const bundle of [current, old]) await upload(bundle)
  await store.update(tx => {
    const spec = aSpec('app', { task: { container: { image: 'app:1', imageId: 'sha256:new' } } })
    tx.create('service', make(v1.Service, { id: 'app', spec }))
    tx.create(
      'service',
      make(v1.Service, { id: 'web', owner: 'shop', spec: current.spec, previousSpec: old.spec }),
    )
  })
  const relay = engineHandlers(deps)
  const engineFrames = async () => {
    const [near, far] = duplexPair<StreamFrame, StreamFrame>()
    relay.call(far as Parameters<typeof relay.call>[0], caller)
    return near
  }
  const backUp = () => run(buffer(exportContent({ manager: deps, engineFrames }, deps, signal)))
  await t.rejects(backUp(), { message: /cannot read image app:1: no ready node/ })
  node('n3').images.add('sha256:new')
  const file = await backUp()

  const dataDir = mkdtempSync(join(tmpdir(), 'skein-content-'))
  const engineSocket = join(dataDir, 's')
  const loaded: Promise<string>[] = []
  const engine = createServer((request, response) => {
    loaded.push(text(request).finally(() => response.end('{}')))
  }).listen(engineSocket)
  t.teardown(() => {
    engine.close().closeAllConnections()
    rmSync(dataDir, { recursive: true })
  })
  await once(engine, 'listening')
  const host = { fs: new MemoryFs(), clock: systemClock }
  const [client, daemon] = duplexPair<unknown, RestoreChunk>()
  await Promise.all([
    importContent(host, { dataDir, engineSocket }, receiveStream(daemon)).then(() =>
      daemon.send({}),
    ),
    sendFile(
      client,
      Readable.from([file]),
      { advertiseAddress: '', dataPathAddress: '' },
      systemClock,
    ),
  ])
  t.same(await Promise.all(loaded), ['sha256:new'])
  t.same(await new BundleStore(host, dataDir).list(), [{ key: current.key, isComplete: true }])

  for (const damaged of [
    file.subarray(0, -4),
    file.subarray(0, 5_000),
    file.with(5_000, 0),
    file.with(0, 255),
  ])
    await t.rejects(readContentFile(Readable.from([damaged])), { code: 'DataLoss' })
})

t.test('a schedule keeps --with-content until it is turned off', async t => {
  const { control, store } = await contentWorld(t)
  const data = Buffer.from('RESTIC_PASSWORD=x\n')
  await control.createSecret(
    { spec: make(v1.SecretSpec, { annotations: { name: 'keys' }, data }) },
    caller,
  )
  const backUp = async (settings: Parameters<typeof settingsUpdate>[0]) => {
    await control.backupCluster(settingsUpdate(settings), caller)
    return store.view(tx => tx.cluster().backup)
  }
  await backUp({ repository: '/b', everyMs: 60_000, secret: 'keys' })
  const extra = await backUp({ repository: '/once', withContent: true })
  t.ok(extra?.requests.at(-1)?.extra?.withContent)
  t.notOk(extra?.withContent, 'a one-off backup leaves the schedule unchanged')
  await backUp({ withContent: true })
  t.ok((await backUp({ keep: 3 }))?.withContent)
  t.notOk((await backUp({ withContent: false }))?.withContent)
})
