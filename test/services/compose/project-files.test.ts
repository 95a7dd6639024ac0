// Goal: a read-only path is project files at any size up to the limit, and data never turns into
// project files unless nothing is lost or the file says so.
// Method: classify an in-memory project with the real control API.
import t from 'tap'
import { withProjectFiles } from '../../../services/compose/deploy/steps.ts'
import { stepLines } from '../../../cli/stack/steps.ts'
import { make } from '../../../proto/codec.ts'
import { MountType, v1 } from '../../../proto/index.ts'
import { parseCompose } from '../../../services/compose/parse.ts'
import {
  type ClassifiedStack,
  type DeployClient,
  locate,
} from '../../../services/compose/request/locate.ts'
import { deployRequest } from '../../../services/compose/request/request.ts'
import {
  type ComposeOptions,
  type FoundPath,
  STACK_LABEL,
  withContainer,
} from '../../../services/compose/stack.ts'
import { bundles } from '../../../services/compose/x-skein/carried-files.ts'
import { PATH_LABEL } from '../../../services/data/bound-volume.ts'
import { isChange } from '../../../services/stack/steps.ts'
import { bench, caller } from '../../manager/api/fixture.ts'

const SITE = '  web: { image: "x:1", volumes: ["./site:/site:ro"] }\n'
const kind = (name: string): string => `x-skein: { paths: { ./site: { kind: ${name} } } }`

/** A project in which /app/site has this many files. */
function site(count: number, sizeBytes = 1): ComposeOptions {
  const names = Array.from({ length: count }, (_, n) => `f${n}`)
  const findPath = (path: string): FoundPath =>
    path === '/app/site'
      ? { kind: 'folder', names }
      : { kind: 'file', sizeBytes, mode: 0o644, uid: 0, gid: 0 }
  const readFile = (path: string) => Buffer.from(path)
  return { fileName: 'c.yml', directory: '/app', env: {}, projectName: 'app', findPath, readFile }
}

const specOf = ({ stack }: ClassifiedStack) => make(v1.ServiceSpec, stack.services.get('web')!)

function encodingOf(located: ClassifiedStack): string {
  const [mount] = specOf(located).task!.container!.mounts
  return mount?.type !== MountType.TMPFS ? 'data' : mount.bundle ? 'bundle' : 'inline'
}

async function cluster() {
  const { control, store } = await bench()
  const classify = (text: string, files?: ComposeOptions, client: Partial<DeployClient> = {}) =>
    locate(parseCompose(`services:\n${text}`, files ?? site(0)), {
      ...(files && { files }),
      nodeId: async () => '',
      services: async () => store.view(tx => tx.list('service')),
      pack: async ({ bytes }) => ({
        index: Buffer.from(`${bytes}`),
        chunk: async () => Buffer.of(),
      }),
      locatePaths: async request =>
        make(v1.LocatePathsResponse, await control.locatePaths(request, caller)),
      ...client,
    })
  const deploy = async ({ stack, locations }: ClassifiedStack, dryRun = false) => {
    const request = deployRequest(stack, { prune: true, dryRun, locations })
    return make(v1.DeployStackResponse, await control.deployStack(request, caller))
  }
  const plan = async (located: ClassifiedStack) =>
    stepLines(withProjectFiles((await deploy(located, true)).steps, located)).join('\n')
  const createVolume = () => {
    const labels = { [STACK_LABEL]: 'app', [PATH_LABEL]: './site' }
    const spec = { annotations: { name: 'app_path-site', labels } }
    return control.createVolume(make(v1.CreateVolumeRequest, { spec }), caller)
  }
  return { classify, deploy, plan, createVolume }
}

t.test('size selects only the encoding, up to the limit', async t => {
  const { classify, deploy, plan } = await cluster()
  const small = await classify(SITE, site(100))
  t.equal(encodingOf(small), 'inline')
  const large = await classify(SITE, site(101))
  t.equal(encodingOf(large), 'bundle')
  t.same(large.locations, [], 'no node is chosen')
  t.match(await plan(large), /\+ path +\.\/site +project files \(101 files, 101 ?B\)/)
  t.match(
    await plan(await classify(SITE, site(2, 2 ** 30))),
    /data, because it is larger than 1 GiB/,
  )
  t.equal(encodingOf(await classify(SITE, site(0))), 'data', 'an empty directory')
  await deploy(await classify(SITE, site(1)))
  t.match(await plan(await classify(SITE, site(101))), /~ path[^]*app_web +tasks will be replaced/)
})

t.test('long and non-ASCII paths get valid config names', async t => {
  const { classify, deploy } = await cluster()
  const files = { ...site(0), projectName: 's'.repeat(30) }
  for (const name of ['p'.repeat(50), '設定']) {
    const { steps } = await deploy(await classify(SITE.replace('site', name), files), true)
    t.equal(steps.filter(step => step.kind === 'config').length, 1)
  }
})

t.test('each file is examined about once', async t => {
  const { classify } = await cluster()
  const files = site(20_000)
  let calls = 0
  const findPath = (path: string) => {
    calls++
    return files.findPath?.(path)
  }
  t.equal(encodingOf(await classify(SITE, { ...files, findPath })), 'bundle')
  t.ok(calls < 20_300, `${calls} calls`)
})

t.test('written and declared paths are data', async t => {
  const { classify, deploy } = await cluster()
  const writer = '  job: { image: "x:1", volumes: ["./site/f0:/out"] }\n'
  for (const files of [site(1), site(101)]) {
    t.equal(encodingOf(await classify(SITE + writer, files)), 'data')
    t.equal(encodingOf(await classify(SITE + kind('data'), files)), 'data')
  }
  await t.rejects(classify(SITE + writer + kind('files'), site(1)), /app_job can write to it/)
  await t.rejects(classify(SITE + kind('files'), site(2, 2 ** 30)), /larger than 1 GiB/)
  const global = await classify(SITE.replace(':ro"]', '"], deploy: { mode: global }'), site(101))
  t.equal(encodingOf(global), 'bundle')
  t.match((await deploy(global, true)).warnings.join(), /own copy of \/site/)
})

t.test('a path leaves its volume only if that is outdated or the file says so', async t => {
  const { classify, createVolume, deploy, plan } = await cluster()
  await createVolume()
  for (const [files, encoding] of [
    [site(1), 'inline'],
    [site(101), 'bundle'],
  ] as const) {
    const staying = await classify(SITE, files, { isOutdated: async () => false })
    t.equal(encodingOf(staying), 'data')
    t.match(await plan(staying), /set "kind: files"/)
    const leaving = await classify(SITE, files, { isOutdated: async () => true })
    t.same([encodingOf(leaving), leaving.locations], [encoding, []])
    t.equal(encodingOf(await classify(SITE + kind('files'), files)), encoding)
  }
  const file = { ...site(0), findPath: () => site(0).findPath?.('/file') }
  t.same((await classify(SITE, file)).locations, [], 'a file cannot use the volume of a directory')
  await deploy(await classify(SITE + kind('files'), site(1)))
  t.equal(encodingOf(await classify(SITE, site(101))), 'bundle', 'it does not return to the volume')
})

t.test('small files at an absolute path are not looked up on the nodes', async t => {
  const { classify } = await cluster()
  const locatePaths = () => Promise.reject(new Error('permission denied'))
  t.equal(
    encodingOf(await classify(SITE.replace('./', '/app/'), site(1), { locatePaths })),
    'inline',
  )
})

t.test('a client without the files keeps the deployed ones', async t => {
  const { classify, deploy } = await cluster()
  const text = SITE.replace('"]', '", "./a:/site/f0:ro", "./b:/b:ro"]')
  await deploy(await classify(text, site(2)))
  const empty = { ...site(0), findPath: () => site(0).findPath?.('/app/site') }
  for (const files of [undefined, { ...site(0), findPath: () => undefined }, empty]) {
    const located = await classify(text, files)
    t.same(located.kept, ['./site', './a', './b'])
    t.same((await deploy(located)).steps.filter(isChange), [])
  }
  const spec = specOf(await classify(SITE, site(101)))
  const services = async () => [make(v1.Service, { spec })]
  t.strictSame(specOf(await classify(SITE, undefined, { services })), spec)
  t.strictSame(specOf(await classify(SITE, site(0), { services })), spec)
  t.match((await classify(SITE, site(101), { services })).bundles, [{ state: 'same' }])
})

t.test('a fresh clone with only a placeholder keeps the deployed build output', async t => {
  const having = (...names: string[]): ComposeOptions => ({
    ...site(0),
    findPath: path => (path === '/app/site' ? { kind: 'folder', names } : site(0).findPath?.(path)),
  })
  const { classify, deploy } = await cluster()
  await deploy(await classify(SITE, having('.gitkeep')))
  t.same((await classify(SITE, having('.gitkeep'))).kept, [], 'nothing else is deployed')
  await deploy(await classify(SITE, having('.gitkeep', 'index.html')))
  const clone = await classify(SITE, having('.gitkeep'))
  t.same(clone.kept, ['./site'])
  t.same((await deploy(clone)).steps.filter(isChange), [])
  t.equal(specOf(await classify(SITE, having('.empty'))).task?.container?.configs.length, 1)
  const spec = specOf(await classify(SITE, site(101)))
  const services = async () => [make(v1.Service, { spec })]
  t.strictSame(specOf(await classify(SITE, having('.keep'), { services })), spec)
})

t.test('an exported file refers to a bundle by its hash', async t => {
  const { classify } = await cluster()
  const spec = specOf(await classify(SITE, site(101)))
  const exported = (value: unknown) =>
    classify(
      `  web: { image: "x:1", tmpfs: "/site:ro", x-skein: { bundles: ${JSON.stringify(value)} } }`,
    )
  t.strictSame(specOf(await exported(bundles.write(spec, {} as never))), spec)
  t.throws(() => exported({ '/site': '../x' }), /must be a SHA-256 hash/)
})

t.test('small files are encoded as in 0.3, so that an upgrade restarts nothing', async t => {
  const { classify } = await cluster()
  const text = `  log: { image: "x:1", deploy: { mode: global }, volumes: ["./a_b:/w", "./b:/b:ro"] }
  web: { image: "x:1", volumes: ["./site:/s:ro", "./a-b:/s/f0:ro", "/etc/hosts:/s/f1:ro"] }`
  const { stack } = await classify(text, site(3))
  const layouts = [...stack.services.values()].map(spec => {
    const { mounts, configs } = make(v1.ServiceSpec, spec).task!.container!
    return [
      ...mounts.map(
        ({ target, entries }) => `${target} [${entries.map(each => each.path).join()}]`,
      ),
      ...configs.map(({ configName, file }) => `${file?.name} ${configName}`),
    ]
  })
  t.strictSame(layouts, [
    ['/b app_file-b', '/w app_file-a-b-2'],
    ['/s [.,f1]', '/s/f1 []', '/s/f2 app_file-site-f2', '/s/f0 app_file-a-b'],
  ])
})

/** A project with two files and a link, as one user has checked it out. */
function checkout(uid: number, umask: number, fileMode = 0o666): ComposeOptions {
  const [names, links] = [['a', 'b', 'link'], new Map([['link', 'a']])]
  const findPath = (path: string): FoundPath =>
    path === '/app/site'
      ? { kind: 'folder', names, links, uid, gid: uid, mode: 0o777 & ~umask }
      : { kind: 'file', sizeBytes: 1, uid, gid: uid, mode: fileMode & ~umask }
  return { ...site(0), findPath }
}

function ownersOf(located: ClassifiedStack): string {
  const { mounts, configs } = specOf(located).task!.container!
  return [mounts[0]!.entries[0]!, configs[0]!.file!]
    .map(({ uid, gid, mode }) => `${uid}:${gid} ${mode.toString(8)}`)
    .join(', ')
}

t.test('world-readable files belong to root, whoever deploys them', async t => {
  const { classify, deploy } = await cluster()
  const first = await classify(SITE, checkout(1_001, 0o002))
  t.equal(ownersOf(first), '0:0 755, 0:0 644')
  await deploy(first)
  for (const files of [checkout(0, 0o022), checkout(501, 0)])
    t.same((await deploy(await classify(SITE, files))).steps.filter(isChange), [])
  t.equal(ownersOf(await classify(SITE, checkout(7, 0o022, 0o744))), '0:0 755, 0:0 755')
  t.equal(ownersOf(await classify(SITE, checkout(7, 0o027))), '7:7 750, 7:7 640')
  const writable = SITE.replace(':ro"]', '"], deploy: { mode: global }')
  t.equal(ownersOf(await classify(writable, checkout(7, 0o002))), '7:7 775, 7:7 664')
})

t.test('files that 0.3 deployed keep their owner until their permissions change', async t => {
  const { classify, deploy } = await cluster()
  const located = await classify(SITE, checkout(1_001, 0o002))
  const { mounts, configs } = specOf(located).task!.container!
  const old = withContainer(specOf(located), {
    mounts: mounts.map(mount => ({
      ...mount,
      entries: mount.entries.map(each => ({ ...each, uid: 1_001, mode: each.mode && 0o2775 })),
    })),
    configs: configs.map(each => ({ ...each, file: { ...each.file, uid: '1001', mode: 0o664 } })),
  })
  await deploy({ ...located, stack: { ...located.stack, services: new Map([['web', old]]) } })
  for (const files of [checkout(1_001, 0o002), checkout(0, 0o022)])
    t.same((await deploy(await classify(SITE, files))).steps.filter(isChange), [])
  t.equal(ownersOf(await classify(SITE, checkout(1_001, 0o222))), '0:0 555, 0:0 444')
})

/** A project in which /app/site has one file, and a subdirectory with this many files. */
function clone(count: number, name = '.git'): ComposeOptions {
  const findPath = (path: string): FoundPath | undefined =>
    path === '/app/site'
      ? { kind: 'folder', names: [name, 'f0'] }
      : site(count).findPath?.(path.endsWith(name) ? '/app/site' : path)
  return { ...site(0), findPath }
}

t.test('.git is left out, unless the deployed service has it', async t => {
  const { classify } = await cluster()
  const plain = specOf(await classify(SITE, site(1)))
  for (const count of [1, 200]) t.strictSame(specOf(await classify(SITE, clone(count))), plain)
  const { mounts, configs } = specOf(await classify(SITE, clone(1, '.old'))).task!.container!
  const old = JSON.parse(JSON.stringify({ mounts, configs }).replaceAll('.old', '.git'))
  const spec = make(v1.ServiceSpec, withContainer(plain, old))
  const services = async () => [make(v1.Service, { spec })]
  t.strictSame(specOf(await classify(SITE, clone(1), { services })), spec)
})

t.test('a path that was data in 0.3 because of the size of .git stays data', async t => {
  const { classify, createVolume, deploy } = await cluster()
  await createVolume()
  await deploy(await classify(SITE + kind('data'), site(101)))
  t.equal(encodingOf(await classify(SITE, clone(200))), 'data')
})
