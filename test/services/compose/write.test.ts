// Goal: deploying a stack's exported file changes nothing, regardless of what the original compose
// file set and whether the user may see the stack's hidden values.
// Method: deploy sample projects that cover every protobuf field that a compose file can set.
// Export and redeploy them through the console API, and compare the stored objects.
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { findPath } from '../../../cli/find-path.ts'
import { readProject } from '../../../cli/stack/file.ts'
import { make } from '../../../proto/codec.ts'
import { type ContainerSpec, StackChange, v1 } from '../../../proto/index.ts'
import { parseCompose } from '../../../services/compose/parse.ts'
import { composeText } from '../../../services/compose/write/compose-text.ts'
import { leakedValues } from '../../compose/leaked-values.ts'
import {
  changedValues,
  ROLES,
  roundTrip,
  type StackConsole,
  stackConsole,
  storedObjects,
} from '../../compose/round-trip.ts'
import { skeinFiles } from '../../compose/skein-model.ts'
import { declaredFields, fieldsSetIn } from '../../compose/spec-fields.ts'
import { ROOT } from '../../daemon/api/https/fixture.ts'
import { aPathWorld, service } from '../../manager/data/paths/path-world.ts'

/**
 * Fields that no compose file can set, grouped by reason. Every other field must appear in a sample
 * project.
 */
const NOT_IN_COMPOSE = {
  'set by a deploy, and kept by the next': `ContainerSpec.imageId ContainerSpec.imageContent
    ContainerSpec.imageDigest ContainerSpec.imagePlatforms ContainerSpec.imageEmulated
    PullOptions.registryAuth Mount.bundle Mount.bindVolume
    Mount.imageId Mount.imageContent Mount.imageDigest
    Placement.platforms Platform.architecture Platform.os TaskSpec.forceUpdate
    UpdateConfig.sharesData UpdateConfig.sharesData=0 NetworkSpec.sealed NetworkSpec.sealed=0
    UpdateConfig.sharesDatabase UpdateConfig.sharesDatabase=0
    UpdateConfig.defaultOrder=0 PreStart.serviceImage StepImage.registryAuth StepImage.version
    ImageVersion.id ImageVersion.content ImageVersion.digest`,
  'only in the Docker API': `ServiceSpec.explicitZeroWindow ServiceSpec.explicitZeroWindow=0
    ServiceSpec.networksBesideTask RestartPolicy.delayNs RestartPolicy.windowNs UpdateConfig.delayNs
    UpdateConfig.monitorNs NetworkAttachmentSpec.gatewayPriority NetworkAttachmentSpec.links
    NetworkAttachmentSpec.mac GenericResource.names`,
  'stored as an absent field': `ServiceSpec.priority=0 UpdateConfig.monitorSet=0
    Schedule.scheduledOnly=0
    UpdateConfig.orderSet=0 RestartPolicy.unlessCompleted=0 RestartPolicy.unlessFailed=0
    Mount.imageId=0 Mount.imageContent=0 Mount.imageDigest=0 RolloutHook.force=0
    ContainerSpec.preStart=0 PreStart.serviceImage=0 PreStartStep.image=0 PreStartStep.overrides=0`,
  'derived from labels': `WebRoute.fromLabels WebRoute.middlewares WebRoute.closed ForwardAuth.inStack
    WebRoute.rewrites PathRewrite.prefix PathRewrite.exact PathRewrite.target PathRewrite.keepsRest
    PathRewrite.status`,
  'requires a valid certificate; see test/manager/workloads/admission/route-secrets.test.ts':
    'WebRoute.certificate RouteSecret.secretId RouteSecret.secretName',
  'only for objects that a file declares as external': `NetworkSpec.configFrom NetworkSpec.ingress
    Driver.options`,
}

const SPECS = { service: 'ServiceSpec', network: 'NetworkSpec', config: 'ConfigSpec' } as const
const HEAD = 'name: shop\nservices:\n  db:\n    image: db:1\n'

async function deploySample(manager: StackConsole, directory: string): Promise<string> {
  const file = join(import.meta.dirname, '../../compose', directory, 'compose.yaml')
  const files = await skeinFiles({ files: [file], env: { HOME: '/home/user' } }, findPath)
  const stack = readProject(files, undefined).stack
  await manager.createExternals(stack)
  await manager.deployFiles(stack, files.options)
  return stack.name
}

async function deployed(t: Test, ...texts: readonly string[]): Promise<StackConsole> {
  const manager = await stackConsole(t)
  for (const text of texts) await manager.deployAs('admin', text)
  return manager
}

async function updateDb(
  { store, control }: StackConsole,
  change: (container: ContainerSpec) => Partial<ContainerSpec>,
): Promise<void> {
  const { id, spec } = store.view(tx => tx.byName('service', 'shop_db')[0]!)
  const container = { ...spec!.task!.container!, ...change(spec!.task!.container!) }
  const changed = { ...spec!, task: { ...spec!.task!, container } }
  await control.updateService({ ...make(v1.UpdateServiceRequest, { id }), spec: changed }, ROOT)
}

t.test('every field that a compose file can set survives export and deploy', async t => {
  const manager = await stackConsole(t)
  for (const directory of ['every-key', 'exported']) {
    const stack = await deploySample(manager, directory)
    for (const role of ROLES)
      t.strictSame(await roundTrip(manager, role, stack), [], `${directory} as ${role}`)
  }
  const sampled = new Set(
    Object.entries(SPECS).flatMap(([kind, message]) =>
      manager.store
        .view(tx => tx.list(kind as keyof typeof SPECS))
        .flatMap(({ spec }) => fieldsSetIn(message, spec!)),
    ),
  )
  const declared = new Set(Object.values(SPECS).flatMap(declaredFields))
  t.strictSame(
    [...declared].filter(field => !sampled.has(field)).toSorted(),
    Object.values(NOT_IN_COMPOSE).join(' ').split(/\s+/).toSorted(),
    'a new field belongs in test/compose/exported/compose.yaml or in NOT_IN_COMPOSE',
  )

  const text = await manager.exportAs('admin', 'more')
  t.match(text, /- 8080:80\n/, 'uses the short form where that is complete')
  t.notMatch(text, /(?:logging|rebalance|before|after): (?:null|\{\})/, 'omits what is not set')
  t.equal(new Set(text.match(/private-\d/g)).size, 9, 'an admin sees all values')
  t.notMatch(await manager.exportAs('deployer', 'more'), /private-\d/, 'a deployer sees none')
  t.match(
    manager.store.view(tx => leakedValues(tx, text)).join(),
    /PASSWORD.*TOKEN.*splunk-token.*driver_opts o.*content/,
    'roundTrip() would report them',
  )
})

t.test('a deployer changes one image, and all hidden values are kept', async t => {
  const manager = await deployed(
    t,
    `${HEAD}    environment: { PASSWORD: private }
    post_start: [{ command: warm, environment: [TOKEN=private] }]
    configs: [site]
  agent: { image: 'agent:1', privileged: true, volumes: ['/srv:/srv'], environment: [A=private] }
configs: { site: { content: private } }`,
  )
  const specs = () =>
    manager.store.view(tx => [...tx.list('service'), ...tx.list('config')].map(each => each.spec))
  const before = specs()
  const text = await manager.exportAs('deployer', 'shop')
  await manager.deployAs('deployer', text.replace('db:1', 'db:2'))
  t.strictSame(
    changedValues(before, specs()).map(line => line.replace(/^\d+\./, '')),
    [
      'annotations.labels.com.docker.stack.image: "db:1" -> "db:2"',
      'task.container.image: "db:1" -> "db:2"',
    ],
  )
})

t.test('a role for one stack keeps external objects that it may not view', async t => {
  const manager = await stackConsole(t)
  const text = `${HEAD}    networks: [default, zone]
    secrets: [cert]
  web: { image: 'web:1' }
networks: { zone: { external: true } }
secrets: { cert: { external: true } }`
  await manager.createExternals(parseCompose(text, { fileName: 'compose.yaml', env: {} }))
  await manager.deployAs('admin', text)
  t.strictSame(await roundTrip(manager, 'shop', 'shop'), [])
  const id = manager.store.view(tx => tx.byName('network', 'zone')[0]!.id)
  const exported = await manager.exportAs('shop', 'shop')
  await t.resolves(manager.deployAs('shop', exported.replace('web:1', 'web:2')))
  await t.resolves(manager.deployAs('shop', text), 'the original file can also be deployed')
  await t.rejects(
    manager.deployAs('shop', exported.replace('db:1', 'db:2')),
    /: 404 .*secret/,
    'the role cannot give the secret to another image',
  )
  await t.rejects(
    manager.deployAs('shop', exported.replace('web:1', `web:1\n    networks: [${id}]`)),
    /: 40[34] .*network/,
    'the role cannot attach another service to the network',
  )
})

t.test('a later version of a config is exported under its declared name', async t => {
  const file = (content: string): string =>
    `${HEAD}    configs: [site]\nconfigs: { site: { content: ${content} } }`
  const manager = await deployed(t, file('one'), file('two'))
  t.match(await manager.exportAs('admin', 'shop'), 'configs:\n  site:\n    content: two\n')
  for (const role of ROLES) t.strictSame(await roundTrip(manager, role, 'shop'), [], role)
})

t.test('exports changes made with service update', async t => {
  const manager = await deployed(t, `${HEAD}    environment: [B=1]`)
  await updateDb(manager, ({ env }) => ({ env: [...env, 'A=2'] }))
  t.strictSame(
    await roundTrip(manager, 'admin', 'shop'),
    [],
    'the order of variables does not matter',
  )
  await updateDb(manager, () => ({ image: 'db:1.5' }))
  t.match(await manager.exportAs('admin', 'shop'), 'image: db:1.5\n')
})

t.test('a service that a later deploy omitted keeps its version of a config', async t => {
  const file = (service: string): string =>
    `name: shop\nservices: { ${service}: { image: 'app:1', configs: [site] } }
configs: { site: { content: ${service} } }`
  const manager = await deployed(t, file('old'))
  const options = { fileName: 'compose.yaml', env: {} }
  await manager.deployFiles(parseCompose(file('new'), options), options)
  t.strictSame(await roundTrip(manager, 'admin', 'shop'), [])
})

t.test('an image keeps its digest', async t => {
  const manager = await deployed(t, `${HEAD}    deploy: { placement: {} }`)
  await updateDb(manager, () => ({ image: `db:1@sha256:${'a'.repeat(64)}` }))
  t.strictSame(await roundTrip(manager, 'admin', 'shop'), [])
})

t.test('a relative path stays on the node from which it was deployed', async t => {
  const paths = await aPathWorld(t, { 'n2 /app/data': 'directory', 'n3 /app/data': 'directory' })
  const { store } = paths.world
  await paths.deploy(service('db', ['./data:/data']), { on: 'n3' })
  const before = store.view(storedObjects)
  const text = store.view(tx =>
    composeText('shop', tx.list('service'), {
      networks: tx.list('network'),
      secrets: [],
      configs: [],
      leaving: new Set(),
    }),
  )
  const exported = parseCompose(text, { fileName: 'compose.yaml', env: {} })
  const { steps } = await paths.deployStack(exported, {}, undefined)
  t.strictSame(new Set(steps.map(({ change }) => change)), new Set([StackChange.KEEP]))
  t.strictSame(changedValues(before, store.view(storedObjects)), [])
  t.strictSame(paths.where('db'), ['n3'])
})

t.test('the console warns that a relative path starts empty', async t => {
  const { deployAs } = await stackConsole(t)
  const { warnings } = await deployAs('admin', `${HEAD}    volumes: ['./files:/files']`)
  t.match(warnings.join(), './files will start as an empty directory')
})
