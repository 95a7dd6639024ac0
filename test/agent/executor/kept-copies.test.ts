// Goal: what a global service writes to its project files survives its task, and deploys apply.
// Method: start and observe tasks with the real controller, a fixed engine and real directories.
import * as fs from 'node:fs'
import { dirname } from 'node:path'
import t, { type Test } from 'tap'
import { DockerController } from '../../../agent/executor/docker/controller.ts'
import { keptFilesPruner, keptFilesRequest } from '../../../daemon/engine/kept-files.ts'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { systemFs } from '../../../runtime/fs.ts'
import { systemPinDirectory } from '../../../runtime/pinned-file.ts'
import { aTask } from '../builders.ts'

type Files = Readonly<Record<string, string>>

const CREATED_S = 10_000

function rig(t: Test) {
  const stateDir = `${t.testdir({ agent: { outside: {} } })}/agent`
  const source = `${stateDir}/files/task/0`
  const write = (files: Files): void => {
    for (const [path, text] of Object.entries(files)) {
      fs.mkdirSync(dirname(source + path), { recursive: true })
      fs.writeFileSync(source + path, text)
    }
  }
  const read = (path = ''): Files =>
    fs.statSync(source + path).isFile()
      ? { [path]: fs.readFileSync(source + path, 'utf8') }
      : Object.assign({}, ...fs.readdirSync(source + path).map(name => read(`${path}/${name}`)))
  /** The paths that every container may read on an engine with SELinux. */
  const shared: string[] = []
  /** Replaces the task, and returns its conflicts. `legacy` is what it wrote under 0.4. */
  const run = async (files: Files, init: Parameters<typeof aTask>[0] = {}, legacy?: Files) => {
    await systemFs.remove(dirname(source))
    write(files)
    for (const path of Object.keys(files)) fs.utimesSync(source + path, CREATED_S, CREATED_S)
    write(legacy ?? {})
    const inspect = {
      Created: new Date(CREATED_S * 1_000).toISOString(),
      State: { Status: legacy ? 'running' : 'created' },
      Config: {},
      HostConfig: {},
      NetworkSettings: { Ports: {} },
      Mounts: [{ Source: source, Destination: '/x' }],
    }
    const deps = {
      stateDir,
      fs: systemFs,
      clock: new SimClock(),
      pinDirectory: systemPinDirectory,
      files: { share: async (path: string) => shared.push(path) },
      processes: { hasExited: () => false },
      adapter: {
        inspect: async () => inspect,
        start: async () => (inspect.State.Status = 'running'),
      },
    }
    const spec = { container: { configs: [{ file: { name: '/x', writable: true } }] } }
    const task = aTask({ slot: 0, spec, status: { state: TaskState.READY }, ...init })
    const objects = { node: () => make(v1.Node, {}) }
    const controller = new DockerController(task, objects as never, deps as never)
    await controller.start()
    return (await controller.observe()).container?.outdated
  }
  return { stateDir, source, write, read, run, shared }
}

t.test('writes survive an update and a rollback, which change the other files', async t => {
  const { source, write, read, run } = rig(t)
  const first = { '/conf': '1', '/state': '0', '/old/a': 'a', '/kind/a': 'a' }
  const second = { '/conf': '2', '/state': '0', '/new/b': 'b', '/kind': 'file' }
  const written = { '/state': '7', '/old/own': 'own' }
  await run({ ...first, '/deleted': '' })
  write(written)
  fs.rmSync(`${source}/deleted`)
  for (const files of [second, first])
    t.same([await run({ ...files, '/deleted': '' }), read()], [undefined, { ...files, ...written }])
})

for (const path of ['', '/a'])
  t.test(`a conflict in "${path}" is reported until the file is deleted`, async t => {
    const { write, read, run } = rig(t)
    const version = (text: string): Files => ({ [path]: text, ...(path && { '/b': text }) })
    await run(version('0'))
    await run(version('1'))
    write({ [path]: 'own' })
    const conflict = await run(version('2'))
    t.same(read(), { ...version('1'), [path]: 'own' })
    fs.rmSync(conflict ?? '')
    t.same([await run(version('2')), read()], [undefined, version('2')])
  })

t.test("an update follows no container's link, and replaces no directory with data", async t => {
  const { stateDir, source, write, run } = rig(t)
  await run({ '/dir/a': '1', '/data/a': '1' })
  write({ '/data/own': '' })
  t.match(await run({ '/dir/a': '1', '/data': '2' }), /data\/own$/)
  fs.rmSync(`${source}/dir`, { recursive: true })
  fs.symlinkSync(`${stateDir}/outside`, `${source}/dir`)
  t.match(await run({ '/dir/a': '2', '/data/a': '1' }), /dir$/)
  t.same(fs.readdirSync(`${stateDir}/outside`), [])
})

t.test('the writes of a task from 0.4 and of a command stay with their service', async t => {
  const { write, read, run } = rig(t)
  await run({ '/conf': '1' }, { serviceName: 'a' }, { '/own': '1' })
  await run({ '/conf': '1' }, { slot: 1, oneOffSource: { serviceId: 's1', serviceName: 'a' } })
  write({ '/command': '1' })
  await run({ '/conf': '2' }, { serviceName: 'b' })
  t.same(read(), { '/conf': '2' })
  await run({ '/conf': '2' }, { serviceName: 'a' })
  t.same(read(), { '/conf': '2', '/own': '1', '/command': '1' })
})

t.test('writes survive when the node leaves and joins again', async t => {
  const { stateDir, write, read, run } = rig(t)
  await run({ '/state': '0' })
  write({ '/state': '7' })
  await systemFs.remove(stateDir)
  await run({ '/state': '0' })
  t.same(read(), { '/state': '7' })
})

t.test('writes pass to a recreated service, and are set aside for a recreated stack', async t => {
  const { stateDir, write, read, run } = rig(t)
  await run({ '/state': '0' }, { serviceId: 'first', stackCreatedAtMs: 1 })
  write({ '/state': '7' })
  await run({ '/state': '0' }, { serviceId: 'second', stackCreatedAtMs: 1 })
  t.same(read(), { '/state': '7' })
  await run({ '/state': '0' }, { serviceId: 'third', stackCreatedAtMs: 2 })
  t.same(read(), { '/state': '0' })
  const kept = `${dirname(stateDir)}/kept-files`
  const states = fs.readdirSync(kept).map(name => `${kept}/${name}/content/state`)
  t.same(states.map(path => fs.readFileSync(path, 'utf8')).toSorted(), ['0', '7'])
})

t.test('a prune removes the files only when their service is gone', async t => {
  const { stateDir, write, read, run } = rig(t)
  const afterPrune = async (...services: string[]): Promise<Files> => {
    await keptFilesPruner(systemFs, dirname(stateDir))(keptFilesRequest(services))
    await run({ '/state': '0' }, { serviceName: 'log-agent' })
    return read()
  }
  await afterPrune()
  write({ '/state': '7' })
  t.same(await afterPrune('web', 'log-agent'), { '/state': '7' })
  t.same(await afterPrune('log'), { '/state': '0' })
})

t.test('with SELinux, the task and one-off commands can all read the copy', async t => {
  const { source, run, shared } = rig(t)
  await run({ '/conf': '1' })
  const copy = fs.realpathSync(source)
  await run({ '/conf': '1' }, { oneOffSource: aTask() })
  t.same([fs.realpathSync(source), shared], [copy, [copy, copy]])
})
