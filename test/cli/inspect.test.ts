// Goal: inspect shows every setting of a spec, but never shows credentials.
// Method: set each protobuf field in turn and check that the inspect output changes.
import t from 'tap'
import { containerObject } from '../../services/docker/swarm/write-container.ts'
import { serviceObject } from '../../services/docker/swarm/write-service.ts'
import { taskSpecObject } from '../../services/docker/swarm/write-task.ts'
import { make } from '../../proto/codec.ts'
import { type ContainerSpecInit, MountType, type TaskSpecInit, v1 } from '../../proto/index.ts'
import { withDefaults } from '../../services/spec/defaults.ts'
import { wireFields } from '../support/wire-fields.ts'

/** A non-default value for each container field. */
const CONTAINER: Required<Omit<ContainerSpecInit, '$unknowns' | 'stopGraceMs'>> & {
  readonly stopGraceMs: number
} = {
  image: 'other:2',
  labels: { a: 'b' },
  command: ['sh'],
  args: ['x'],
  hostname: 'h',
  domainname: 'lan',
  env: ['A=1'],
  dir: '/w',
  user: '1',
  groups: ['audio'],
  init: false,
  tty: true,
  openStdin: true,
  readOnly: true,
  stopSignal: 'SIGINT',
  stopGraceMs: 0,
  mounts: [{ type: MountType.TMPFS, target: '/t' }],
  secrets: [{ secretId: 's', secretName: 'pw' }],
  configs: [{ configId: 'c', configName: 'conf' }],
  hosts: ['db:10.0.0.1'],
  dns: { search: ['lan'] },
  capAdd: ['CAP_CHOWN'],
  capDrop: ['CAP_CHOWN'],
  sysctls: { 'kernel.sem': '1' },
  ulimits: [{ name: 'core', soft: 0, hard: 0 }],
  privileged: true,
  devices: [{ pathOnHost: '/dev/fuse' }],
  healthcheck: { test: ['NONE'] },
  pidsLimit: 5,
  oomScoreAdj: -1,
  shmSizeBytes: 1024,
  securityOptions: ['no-new-privileges'],
  deviceCgroupRules: ['c 189:* rmw'],
  pidMode: 'host',
  ipcMode: 'host',
  usernsMode: 'host',
  cgroupParent: '/p',
  cgroupnsMode: 'private',
  umask: 0o27,
  runtime: 'runsc',
  deviceRequests: [{ count: 1, capabilities: ['gpu'] }],
  pull: { policy: 'always' },
  networkMode: 'host',
  isolation: 'process',
  platform: 'linux/arm64',
  postStart: [{ command: ['a'] }],
  preStop: [{ command: ['b'] }],
  preStart: { steps: [{ command: ['c'] }] },
  imageId: 'sha256:12',
  imageDigest: 'sha256:34',
  imagePlatforms: ['linux/arm64'],
  imageEmulated: true,
  imageContent: '1-2',
}

const shown = (container: ContainerSpecInit, task: TaskSpecInit = {}): string =>
  JSON.stringify(taskSpecObject(make(v1.TaskSpec, { ...task, container })))

t.test('every field of the container is shown', async t => {
  const fields = wireFields('ContainerSpec')
  t.same(Object.keys(CONTAINER).toSorted(), fields.toSorted(), 'the table has every field')
  const plain = shown({ image: 'img:1' })
  for (const [field, value] of Object.entries(CONTAINER))
    t.not(shown({ image: 'img:1', [field]: value }), plain, field)
})

t.test('every field of a mount is shown', async t => {
  const values: Record<string, unknown> = {
    type: MountType.VOLUME,
    source: '/x',
    target: '/y',
    readOnly: true,
    consistency: 'cached',
    bindPropagation: 'rshared',
    bindCreateSource: true,
    volumeNoCopy: true,
    volumeLabels: { a: 'b' },
    volumeDriver: 'nfs',
    volumeOptions: { o: 'p' },
    volumeLocality: 1,
    volumeExclusive: true,
    volumeShared: false,
    tmpfsSizeBytes: 5,
    tmpfsMode: 0o700,
    tmpfsOptions: ['exec'],
    volumeSubpath: 'sub',
    bindNonRecursive: true,
    bindReadOnlyNonRecursive: true,
    bindReadOnlyForceRecursive: true,
    imageSubpath: 'etc',
    bindMustExist: true,
    volumeCreateSubpath: true,
    entries: [{ path: 'conf.d' }],
    bundle: 'ab12',
    bindVolume: 'shop_path-data',
  }
  // The history shows the version of a mounted image.
  const fields = wireFields('Mount').filter(name => !/^image(?:Id|Content|Digest)$/.test(name))
  t.same(Object.keys(values).toSorted(), fields.toSorted(), 'the table has every field')
  const base = { source: '/a', target: '/b' }
  for (const [field, value] of Object.entries(values))
    t.not(shown({ mounts: [{ ...base, [field]: value }] }), shown({ mounts: [base] }), field)
})

t.test('every field of a task is shown', async t => {
  const values: Record<string, unknown> = {
    container: { image: 'x' },
    resources: { limits: { nanoCpus: 1 } },
    restart: { condition: 1 },
    placement: { constraints: ['node.id==a'] },
    networks: [{ target: 'n' }],
    logDriver: { name: 'local' },
    forceUpdate: 1,
  }
  const fields = wireFields('TaskSpec')
  t.same(Object.keys(values).toSorted(), fields.toSorted(), 'the table has every field')
  const plain = JSON.stringify(taskSpecObject(make(v1.TaskSpec, {})))
  for (const [field, value] of Object.entries(values))
    t.not(JSON.stringify(taskSpecObject(make(v1.TaskSpec, { [field]: value }))), plain, field)
  for (const resources of [
    { swapBytes: 0 },
    { swappiness: 0 },
    { swapBytes: -1 },
    { swappiness: 7 },
    { reservations: { memoryBytes: 9 } },
    { reservations: { generic: [{ kind: 'gpu', count: 1 }] } },
  ])
    t.not(shown({}, { resources }), shown({}), JSON.stringify(resources))
})

t.test('a stop grace period of zero is distinct from the default', async t => {
  const at = (stopGraceMs: number): unknown =>
    containerObject(make(v1.ContainerSpec, { stopGraceMs }))['StopGracePeriod']
  t.same([at(0), at(1_500)], [0, 1_500_000_000])
})

t.test('credentials are not shown', async t => {
  const spec = withDefaults({
    annotations: { name: 'web' },
    task: { container: { image: 'a', pull: { registryAuth: 'c2VjcmV0' } } },
  })
  const service = make(v1.Service, { id: 's', spec, previousSpec: spec })
  t.notMatch(JSON.stringify(serviceObject(service)), 'c2VjcmV0')
})
