// Goal: a directory that is uploaded with a service appears in the container exactly as a bind
// mount would, and stacks and clusters from older releases keep working.
// Method: read real directories, deploy them to an in-memory store, and let the agent's code write
// them to in-memory files.
import { chmodSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { payloadFiles } from '../../../agent/executor/docker/payloads.ts'
import { TaskFiles } from '../../../agent/executor/files.ts'
import { findPath } from '../../../cli/find-path.ts'
import { make } from '../../../proto/codec.ts'
import { type DirectoryEntryInit, MountType, v1, type ServiceSpec } from '../../../proto/index.ts'
import { LOG_FORMAT } from '../../../proto/log-format.ts'
import { MemoryPrivateFiles } from '../../support/memory-private-files.ts'
import { parseCompose } from '../../../services/compose/parse.ts'
import { locate } from '../../../services/compose/request/locate.ts'
import { deployRequest } from '../../../services/compose/request/request.ts'
import { type Stack, STACK_LABEL } from '../../../services/compose/stack.ts'
import { PATH_LABEL } from '../../../services/data/bound-volume.ts'
import { readServiceSpec } from '../../../services/docker/swarm/read-service.ts'
import { serviceSpecObject } from '../../../services/docker/swarm/write-service.ts'
import { withDefaults } from '../../../services/spec/defaults.ts'
import { validateService } from '../../../services/spec/validate.ts'
import { bench, caller } from '../../manager/api/fixture.ts'
import { withoutEntries } from '../../../services/project/carried-files.ts'
import { exclusiveReason } from '../../../services/task/overlap.ts'

/**
 * Creates a project directory. Each value is a file's content, `-> target` for a symlink, or `dir`.
 * A path may be followed by a space and a mode.
 */
function project(t: Test, files: Readonly<Record<string, string>>): string {
  const dir = t.testdir()
  for (const [name, text] of Object.entries(files)) {
    const [relative = '', mode] = name.split(' ')
    const path = join(dir, relative)
    mkdirSync(dirname(path), { recursive: true, mode: 0o755 })
    if (text === 'dir') mkdirSync(path, { recursive: true, mode: 0o755 })
    else if (text.startsWith('-> ')) symlinkSync(text.slice(3), path)
    else writeFileSync(path, text, { mode: 0o644 })
    if (mode !== undefined) chmodSync(path, Number.parseInt(mode, 8))
  }
  return dir
}

const optionsOf = (directory: string) => ({
  fileName: join(directory, 'compose.yml'),
  directory,
  env: {},
  projectName: 'app',
  readFile: (path: string) => readFileSync(path),
  findPath,
})

const parse = (dir: string, keys: string, rest = ''): Stack =>
  parseCompose(`services:\n  a: { image: "x:1", ${keys} }\n${rest}`, optionsOf(dir))

async function read(dir: string, keys: string, rest = ''): Promise<Stack> {
  return (await (await cluster()).located(dir, keys, rest)).stack
}

async function cluster() {
  const { control, store } = await bench()
  await store.update(tx => tx.update('cluster', { ...tx.cluster(), logFormat: LOG_FORMAT }))
  /** @param stored `withoutEntries` stores the services as release 0.2 did */
  const deploy = async (stack: Stack, stored = (spec: ServiceSpec): ServiceSpec => spec) => {
    const request = deployRequest(stack, { prune: false, dryRun: false, message: '' })
    const whole = make(v1.DeployStackRequest, request)
    const response = await control.deployStack(
      { ...whole, services: whole.services.map(stored) },
      caller,
    )
    const { steps, services, warnings } = make(v1.DeployStackResponse, response)
    const restarts = steps.some(step => step.replacesTasks)
    return { restarts, warnings, spec: services[0]?.spec?.task ?? null }
  }
  /**
   * Lists the files that the agent mounts for the first service, in a format similar to `ls -l`.
   */
  const mounted = async (stack: Stack): Promise<readonly string[]> => {
    const task = make(v1.Task, { id: 't', spec: (await deploy(stack)).spec })
    const payloads = payloadFiles(task, {
      secret: id => store.view(tx => tx.get('secret', id)),
      config: id => store.view(tx => tx.get('config', id)),
      node: () => make(v1.Node, {}),
    })
    const disk = new MemoryPrivateFiles()
    const files = new TaskFiles(disk, '/tmpfs', '/disk')
    const mounts = await files.write('t', payloads, task.spec?.container?.mounts)
    const all = [
      ...[...disk.directories].map(([path, { mode }]) => [path, `dir ${mode.toString(8)}`]),
      ...[...disk.links].map(([path, target]) => [path, `-> ${target}`]),
      ...[...disk.files].map(([path, { data, owner }]) => [
        path,
        `${owner.mode.toString(8)} "${Buffer.from(data).toString()}"`,
      ]),
    ]
    const lines = mounts.flatMap(({ source, target, isWritable }) =>
      all.flatMap(([path = '', text]) => {
        const how = ` (${source.split('/')[1]}, ${isWritable ? 'rw' : 'ro'})`
        if (path === source) return [`${target} ${text}${how}`]
        return path.startsWith(`${source}/`)
          ? [`${target}${path.slice(source.length)} ${text}`]
          : []
      }),
    )
    return lines.toSorted()
  }
  /** Builds the stack as a client outside the cluster would send it. */
  const located = (dir: string, keys: string, rest = '') =>
    locate(parse(dir, keys, rest), {
      files: optionsOf(dir),
      nodeId: async () => '',
      locatePaths: async request =>
        make(
          v1.LocatePathsResponse,
          await control.locatePaths(make(v1.LocatePathsRequest, request), caller),
        ),
    })
  return { control, deploy, located, mounted }
}

t.test('a directory keeps its modes, empty subdirectories and links', async t => {
  const dir = project(t, {
    'conf/app.conf': 'a',
    'conf/conf.d': 'dir',
    'conf/keys/key 600': 'k',
    'conf/keys 750': 'dir',
    'conf/run.sh 755': 's',
    'conf/current': '-> keys',
    'conf/common': '-> ../common.conf',
    'common.conf': 'c',
  })
  t.strictSame(
    await (await cluster()).mounted(await read(dir, 'volumes: ["./conf:/etc/app:ro"]')),
    [
      '/etc/app dir 755 (tmpfs, ro)',
      '/etc/app/app.conf 644 "a"',
      '/etc/app/common 644 "c"',
      '/etc/app/conf.d dir 755',
      '/etc/app/current -> keys',
      '/etc/app/keys dir 750',
      '/etc/app/keys/key 600 "k"',
      '/etc/app/run.sh 644 ""',
      '/etc/app/run.sh 755 "s" (disk, ro)',
    ],
  )
})

t.test('nested mounts shadow a directory’s files and have mount points', async t => {
  const dir = project(t, {
    'conf/a': 'covered',
    'conf/cache/old': 'covered',
    'conf/host': 'covered',
    'conf/sub/x': 'covered',
    'conf/token': 'covered',
    'other/y': 'y',
    a: 'a',
  })
  const stack = await read(
    dir,
    `volumes: ["./conf:/c:ro", "./a:/c/a:ro", "v:/c/cache", "/c/new/deep", "/etc/hostname:/c/host:ro", "./other:/c/sub:ro"],
       secrets: [{ source: s, target: /c/token }]`,
    'volumes: { v: }\nsecrets: { s: { file: ./a } }',
  )
  t.strictSame(await (await cluster()).mounted(stack), [
    '/c dir 755 (tmpfs, ro)',
    '/c/a 644 "a"',
    '/c/cache dir 755',
    '/c/host 644 ""',
    '/c/new dir 755',
    '/c/new/deep dir 755',
    '/c/sub dir 755',
    '/c/sub dir 755 (tmpfs, ro)',
    '/c/sub/y 644 "y"',
    '/c/token 444 "a" (tmpfs, ro)',
    '/c/token 644 ""',
  ])
  t.equal(stack.configs.size, 2, 'shadowed files are not sent')
})

t.test('symlinks that dangle on the client are resolved in the container', async t => {
  const dir = project(t, {
    'sites/a': '-> /etc/app/available/a',
    'sites/log': '-> /dev/stdout',
    'sites/self': '-> .',
  })
  const { located, mounted } = await cluster()
  t.strictSame(await mounted((await located(dir, 'volumes: ["./sites:/s:ro"]')).stack), [
    '/s dir 755 (tmpfs, ro)',
    '/s/a -> /etc/app/available/a',
    '/s/log -> /dev/stdout',
    '/s/self -> .',
  ])
})

const GLOBAL = 'deploy: { mode: global }, volumes: ["./conf:/c", "./a.conf:/a.conf"]'

t.test('each node of a global service gets a writable copy, with a warning', async t => {
  const dir = project(t, { 'conf/x': 'x', 'a.conf': 'a' })
  const { deploy, located, mounted } = await cluster()
  const { stack, locations } = await located(dir, GLOBAL)
  t.strictSame(locations, [])
  const spec = withDefaults(stack.services.get('a') ?? {})
  t.match(exclusiveReason(spec), 'only one task at a time may write to /c')
  const sentBack = readServiceSpec(JSON.parse(JSON.stringify(serviceSpecObject(spec))), spec)
  t.strictSame(
    withDefaults(sentBack).task,
    spec.task,
    'the spec is unchanged when a Docker client sends it back',
  )
  t.strictSame(await mounted(stack), [
    '/a.conf 644 "a" (disk, rw)',
    '/c dir 755 (disk, rw)',
    '/c/x 644 "x"',
  ])
  t.strictSame(
    (await deploy(stack)).warnings.map(
      text => /own copy of (\S+), which is not backed up/.exec(text)?.[1],
    ),
    ['/c', '/a.conf'],
  )
})

t.test('a writable copy never replaces existing data or a shared directory', async t => {
  const dir = project(t, { 'conf/x': 'x', 'a.conf': 'a' })
  const typesOf = ({ stack }: { readonly stack: Stack }) =>
    stack.services.get('a')?.task?.container?.mounts?.map(({ type }) => type)
  const { control, located } = await cluster()
  const reader = '  b: { image: "x:1", volumes: ["./conf:/c:ro"] }'
  t.strictSame(typesOf(await located(dir, GLOBAL, reader)), [MountType.VOLUME], 'shared')
  const labels = { [STACK_LABEL]: 'app', [PATH_LABEL]: './conf' }
  const spec = { annotations: { name: 'app_path-conf', labels } }
  await control.createVolume(make(v1.CreateVolumeRequest, { spec }), caller)
  t.strictSame(typesOf(await located(dir, GLOBAL)), [MountType.VOLUME])
})

t.test('a service that 0.2 stored restarts if it needs an empty directory', async t => {
  const dir = project(t, { 'conf/a': 'a', 'conf/b': '-> a', 'conf/empty': 'dir' })
  const stack = await read(dir, 'volumes: ["./conf:/c:ro"]')
  const { deploy } = await cluster()
  await deploy(stack, withoutEntries)
  t.equal((await deploy(stack)).restarts, true)
})

t.test('entries that have no effect do not restart a service that 0.2 stored', async t => {
  const dir = project(t, { 'conf/a': 'a', 'conf/sub/b': 'b', 'conf 775': 'dir' })
  const stack = await read(dir, 'volumes: ["./conf:/c:ro"]')
  const { deploy } = await cluster()
  await deploy(stack, withoutEntries)
  t.equal((await deploy(stack)).restarts, false)
  const changed = await deploy(await read(dir, 'user: me, volumes: ["./conf:/c:ro"]'))
  t.equal(
    changed.spec?.container?.mounts[0]?.entries.length,
    2,
    'the entries are added with the next change',
  )
})

t.test('entries cannot escape their directory', async t => {
  const validate =
    (...entries: DirectoryEntryInit[]) =>
    (): void => {
      const mounts = [{ type: MountType.TMPFS, target: '/c', entries }]
      validateService(
        withDefaults({ annotations: { name: 'a' }, task: { container: { image: 'x', mounts } } }),
      )
    }
  const root = { path: '.' }
  t.doesNotThrow(validate(root, { path: 'a' }, { path: 'a/b', linkTarget: '/etc' }))
  for (const path of ['..', '/etc', 'a/../..', ''])
    t.throws(validate(root, { path }), /not a normalized relative path/, path)
  t.throws(validate(root, { path: 'a', linkTarget: '/' }, { path: 'a/b' }), /after its parent/)
  t.throws(validate(root, { path: 'a', linkTarget: '/' }, { path: 'a' }), /duplicate entry/)
  t.throws(validate({ path: '.', linkTarget: '/' }), /must be the directory "."/)
})
