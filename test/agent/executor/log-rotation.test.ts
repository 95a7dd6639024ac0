// Goal: containers get log rotation unless they or the engine configure logging.
// Method: create containers through a fake adapter that merges log options as the engine does.
import t from 'tap'
import type { EngineAdapter } from '../../../agent/executor/docker/adapter.ts'
import { createContainer } from '../../../agent/executor/docker/create.ts'
import { runFailure } from '../../../agent/executor/docker/failure.ts'
import { LogRotation } from '../../../agent/executor/docker/log-rotation.ts'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { silentLog } from '../../../runtime/log.ts'
import { systemHostPaths } from '../../../runtime/host-paths.ts'

const ROTATED = { Type: 'json-file', Config: { 'max-size': '10m', 'max-file': '3' } }

function rig(taskLogMaxSize = '10m') {
  const engine = { LogConfig: { Type: 'json-file', Config: {} }, creates: 0, needsImage: false }
  const containers = new Map<string, unknown>()
  const adapter = {
    create: async (name: string, body: { Image: string; HostConfig: { LogConfig?: object } }) => {
      if (body.Image === 'gone') throw new StatusError('NotFound', 'No such image: gone')
      if (body.Image === '' && engine.needsImage)
        throw new StatusError('InvalidArgument', 'no image')
      engine.creates += 1
      containers.set(name, body.HostConfig.LogConfig)
      return { Id: name }
    },
    inspect: async () => ({ HostConfig: engine }),
    remove: async (name: string) => void containers.delete(name),
  } as unknown as EngineAdapter
  const settings = { taskLogMaxSize, taskLogMaxFiles: 3 }
  const logRotation = new LogRotation({ adapter, log: silentLog, settings })
  /** @returns the LogConfig that was sent to the engine */
  const create = async (LogConfig?: object, Image = 'app'): Promise<unknown> => {
    const body = { Image, HostConfig: { LogConfig } }
    await createContainer(
      {
        hostPaths: systemHostPaths(),
        log: silentLog,
        adapter,
        logRotation,
        apiVersion: async () => '1.51',
        nanoCpus: async () => 2e9,
      },
      'task',
      body,
      make(v1.ContainerSpec, {}),
    )
    return containers.get('task')
  }
  return { engine, containers, logRotation, create }
}

t.test('rotates by default, after one probe that leaves nothing behind', async t => {
  const { engine, containers, create } = rig()
  t.strictSame(await Promise.all([create(), create({ Type: '', Config: {} })]), [ROTATED, ROTATED])
  t.equal(engine.creates, 3)
  t.strictSame([...containers.keys()], ['task'])
})

t.test('leaves configured logging unchanged', async t => {
  const { engine, logRotation, create } = rig()
  for (const own of [{ Type: 'json-file' }, { Type: '', Config: { tag: 'x' } }])
    t.strictSame(await create(own), own)
  for (const LogConfig of [{ Type: 'journald', Config: {} }, ROTATED]) {
    engine.LogConfig = LogConfig
    logRotation.invalidate()
    t.equal(await create(), undefined)
  }
  t.equal(await rig('off').create(), undefined)
})

t.test('an image that was just removed causes a retry, and affects no other task', async t => {
  const { create } = rig()
  const gone = create(undefined, 'gone').catch(error => runFailure('gone', toStatusError(error)))
  t.strictSame(await create(), ROTATED)
  t.match(await gone, { code: 'Aborted', reason: 'image' })
})

t.test('probes ahead of the first task, or with its image if the engine requires one', async t => {
  const { engine, containers, logRotation, create } = rig()
  await logRotation.prefetch()
  t.equal(containers.size, 0)
  engine.creates = 0
  t.strictSame(await create(), ROTATED)
  t.equal(engine.creates, 1)
  const strict = rig()
  strict.engine.needsImage = true
  t.strictSame(await Promise.all([strict.logRotation.prefetch(), strict.create()]), [
    undefined,
    ROTATED,
  ])
  const off = rig('off')
  await off.logRotation.prefetch()
  t.equal(off.engine.creates, 0)
})
