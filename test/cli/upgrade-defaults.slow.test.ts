// Goal: `upgrade --dry-run` names the objects that each changed default affects and no others, and
// says what it could not check.
// Method: run the CLI against the real API handlers, with objects in the previous release's shape
// and canned output from the hosts. The file of the same name in test/e2e runs that release.
import { readFileSync } from 'node:fs'
import { Registry } from 'prom-client'
import t, { type Test } from 'tap'
import { type Api, connect } from '../../cli/connection.ts'
import { CHANGED_DEFAULTS, CHANGED_SINCE } from '../../cli/upgrade/changed-defaults/table.ts'
import { accessHandlers } from '../../manager/access/handlers.ts'
import { readRestorable } from '../../manager/cluster-backup/restore/state.ts'
import type { Tx } from '../../manager/state/store/types.ts'
import { readBackup } from '../../proto/backup-file.ts'
import { make } from '../../proto/codec.ts'
import {
  type ContainerSpecInit,
  CredentialKind,
  DependencyCondition,
  MountType,
  NodeState,
  RestartCondition,
  type ServiceSpecInit,
  UpdateOrder,
  v1,
  type VolumeBackupInit,
  VolumeLocality,
} from '../../proto/index.ts'
import { systemClock } from '../../runtime/clock.ts'
import { StatusError } from '../../runtime/errors.ts'
import { systemRandom } from '../../runtime/random.ts'
import { STACK_LABEL } from '../../services/project/compose-project.ts'
import { aNode } from '../manager/api/fixture.ts'
import { ROOT } from '../manager/isolation/fixture.ts'
import { PREVIOUS_RELEASE, releaseFile } from '../released/releases.ts'
import { realControl } from './real-control.ts'

interface Report {
  readonly ChangedDefaults: readonly { readonly Change: string; readonly Objects: string[] }[]
  readonly NotChecked: readonly string[]
}

const IDLE_HOST = `-P FORWARD DROP
-A FORWARD -j DOCKER-USER
-A DOCKER-USER -i ovb+ -m physdev --physdev-is-bridged -j ACCEPT
-A DOCKER-USER -m connmark --mark 0x4f540000/0xfffc0000 -j ACCEPT
-A DOCKER-USER -j RETURN
ESTAB     0 0 127.0.0.1:9477 127.0.0.1:50000
TIME-WAIT 0 0     [::1]:9477     [::1]:50001
`

/** @param hosts the output of each node's script, or the error of its login */
async function aCluster(t: Test, hosts: Record<string, string | Error> = { m1: IDLE_HOST }) {
  const deps = { clock: systemClock, random: systemRandom, interrupt: new AbortController().signal }
  const access = { isDenied: false }
  const control = await realControl(
    t,
    {},
    {},
    {
      version: '0.7.0',
      async runProgram(_, args) {
        const output = hosts[args[0]?.replace('root@', '') ?? ''] ?? new Error('not a node')
        if (output instanceof Error) throw output
        return args.at(-1)?.includes('uname') ? 'machine x86_64' : output
      },
      async connect(host) {
        const api = await connect(host, deps)
        const handlers = accessHandlers({ ...deps, store, registry: new Registry() })
        const listUsers = async () => {
          if (access.isDenied) throw new StatusError('PermissionDenied', 'permission denied')
          return handlers.listUsers({}, ROOT)
        }
        const listRoles = async () => handlers.listRoles({}, ROOT)
        const listCredentials = async () => handlers.listCredentials({}, ROOT)
        const getManagerStatus = async () => make(v1.GetManagerStatusResponse, {})
        return {
          ...api,
          control: { ...api.control, getManagerStatus },
          access: { ...api.access, listUsers, listRoles, listCredentials } as Api['access'],
        }
      },
    },
  )
  const { store, skein } = control
  const setNodes = (version: string, down = '') =>
    store.update(tx => {
      for (const id of Object.keys(hosts)) {
        const { description, status, ...rest } = tx.get('node', id) ?? aNode(id)
        const state = id === down ? NodeState.DOWN : NodeState.NODE_READY
        const node = make(v1.Node, {
          ...rest,
          description: { ...description, skeinVersion: version, metricsAddress: `${id}:9477` },
          status: { ...status, state, address: id },
        })
        if (tx.get('node', id)) tx.update('node', node)
        else tx.create('node', node)
      }
    })
  await setNodes(PREVIOUS_RELEASE.version)
  const text = async (): Promise<string> => {
    const { code, stdout, stderr } = await skein('upgrade', '--dry-run')
    t.equal(code, 0, stderr)
    return stdout
  }
  const report = async (): Promise<Report> =>
    JSON.parse((await skein('upgrade', '--dry-run', '--format', 'json')).stdout) as Report
  return { store, access, setNodes, text, report }
}

/** Compares the report with the objects that are expected for a part of each change's text. */
function checkObjects(t: Test, report: Report, expected: Record<string, readonly string[]>): void {
  const keyOf = (change: string): string =>
    Object.keys(expected).find(part => change.includes(part)) ?? change
  const found = report.ChangedDefaults.map(each => [keyOf(each.Change), each.Objects.toSorted()])
  t.strictSame(Object.fromEntries(found), expected)
}

t.test('the table is for the previous release', async t => {
  t.ok(PREVIOUS_RELEASE.version.startsWith(CHANGED_SINCE), 'replace cli/upgrade/changed-defaults')
})

t.test('a cluster that nothing affects is only told what was not checked', async t => {
  const cluster = await aCluster(t)
  t.equal(
    (await cluster.text()).replace(/^[^]*?\n\n/, ''),
    `Not checked:
- Scrapers that have not been connected within the last minute, or that use a proxy.
- Your scripts and CI jobs, and future changes to your files. See the release notes.
`,
  )
  await cluster.setNodes('0.7.0')
  t.notMatch(await cluster.text(), 'Not checked', 'nothing is left once all nodes are upgraded')
})

t.test("names the hosts' rules and metrics clients, and what could not be read", async t => {
  const rule = '-A DOCKER-USER -i eth0 -j DROP\n'
  const cluster = await aCluster(t, {
    m1: `${rule}${IDLE_HOST}TIME-WAIT 0 0 [::ffff:10.0.0.1]:9477 [::ffff:10.0.0.9]:4000
ESTAB 0 0 10.0.0.1:9477 10.0.0.9:4001  \n`,
    w1: `${IDLE_HOST}${rule}-A DOCKER-USER -i docker0 -m comment --comment skein-2 -j ACCEPT
FIN-WAIT-2 0 0 [fd00::2]:9477 [fd00::9]:4000\n`,
    w2: new Error('Permission denied (publickey).'),
    w3: rule,
  })
  await cluster.setNodes(PREVIOUS_RELEASE.version, 'w3')
  cluster.access.isDenied = true
  const text = await cluster.text()
  t.match(
    text,
    `
Changed defaults to act on before the upgrade:
- Rules in DOCKER-USER also apply to the routing mesh and to standalone containers.
    -i eth0 -j DROP (on host-m1, host-w1)
  Make sure that these rules allow the ports that must stay public.
- Metrics need a token, except on localhost. These clients use the metrics port.
    10.0.0.9 (on host-m1)
    fd00::9 (on host-w1)
  If one is a scraper`,
  )
  t.match(
    text,
    `
Not checked:
- The tokens: permission denied
- Rules in DOCKER-USER, and clients of the metrics port: cannot run commands as root on root@w2: Permission denied (publickey). (on host-w2)
- Rules in DOCKER-USER, and clients of the metrics port: the node is down (on host-w3)
`,
  )
})

const { START_FIRST, STOP_FIRST } = UpdateOrder
const volume = (source: string, init = {}) => ({
  mounts: [{ type: MountType.VOLUME, source, target: '/files', ...init }],
})
const named = (name: string, labels = {}) => ({ annotations: { name, labels } })

/** Each change has objects that it affects, and similar ones that it does not. */
function createObjects(tx: Tx): void {
  const stack = (name: string, text: string, init = {}): void => {
    tx.create('source', make(v1.StackSource, { id: name, stack: name, content: { text } }))
    tx.create('stack', make(v1.Stack, { id: name, spec: named(name), sourceId: name, ...init }))
  }
  /** A service has two replicas and no stack, unless its name and `spec` say otherwise. */
  const service = (
    name: string,
    container: ContainerSpecInit = {},
    { task, ...spec }: ServiceSpecInit = {},
    init = {},
  ): void => {
    const labels = name.includes('_') ? { [STACK_LABEL]: name.split('_')[0] } : {}
    const mode = spec.replicatedJob ? {} : { replicated: { replicas: 2 } }
    const own = { ...task, container: { image: 'app', ...container } }
    const whole = { ...named(name, labels), ...mode, ...spec, task: own } as ServiceSpecInit
    tx.create('service', make(v1.Service, { id: name, spec: whole, ...init }))
  }
  const network = (name: string, spec = {}, encrypted = true): void =>
    void tx.create(
      'network',
      make(v1.Network, { id: name, spec: { ...named(name), ...spec }, encrypted }),
    )
  const backup = (name: string, backup: VolumeBackupInit | null, labels = {}): void =>
    void tx.create('volume', make(v1.Volume, { id: name, spec: named(name, labels), backup }))
  const token = (name: string, spec: object, parentId = ''): void =>
    void tx.create(
      'credential',
      make(v1.Credential, { id: name, spec: { ...named(name), ...spec }, parentId }),
    )
  const on = (...names: string[]) => ({ networks: names.map(target => ({ target })) })
  const port = (published: number, hostIp = '') => ({
    endpoint: { ports: [{ published, target: 80, hostIp }] },
  })
  const sole = { replicated: { replicas: 1 } }

  tx.create('user', make(v1.User, { id: 'ann', spec: { ...named('ann'), roles: ['viewer'] } }))
  token('traefik', { roles: ['viewer'] })
  token('child', {}, 'traefik')
  token('laptop', { kind: CredentialKind.CERTIFICATE, userId: 'ann' })
  token('browser', { kind: CredentialKind.SESSION, userId: 'ann' })
  token('expired', { roles: ['viewer'], expiresAtMs: 1 })
  token('admin', { roles: ['admin'] })
  token('link', { roles: ['viewer'] })

  network('inner', { internal: true })
  network('plain', {}, false)
  network('declined', { driverOptions: { encrypted: 'false' } }, false)
  network('lan', { driver: 'macvlan', configFrom: 'lan-config' }, false)
  service('isolated', {}, { task: on('inner') })
  service('connected', {}, { task: on('inner', 'plain') })
  const spec = { ...named('lonely'), task: on('inner') }
  tx.create('container', make(v1.StandaloneContainer, { id: 'lonely', spec }))

  const targets = [{ name: 'offsite', repository: 's3:host/all', secretId: '', stacks: ['*'] }]
  tx.update('cluster', { ...tx.cluster(), backupTargets: targets })
  backup('bucket', { repository: 's3:host/bucket' })
  backup('targeted', { repository: 'offsite/shop' })
  backup('keyed', { repository: 's3:host/keyed', secret: 'keys' })
  backup('auto', { repository: '/backups/auto', autoPause: true })
  backup('torn', { repository: 'cluster', torn: true })
  backup('piped', { repository: 'cluster', autoPause: true, before: 'dump | gzip >/d/f' })
  backup('unpiped', { repository: 'cluster', before: 'dump || true' })

  stack('old', 'services: { web: { image: app, annotations: { a: b } } }')
  stack(
    'file',
    `x-s: &s { image: app, restart: always }
services:
  bound: { <<: *s, ports: ["81:80"], networks: [private] }
  masked: { <<: *s, umask: "0027" }
  script: { image: app }
  ordered: { <<: *s, deploy: { update_config: { order: start-first }, rollback_config: { order: stop-first } } }
networks:
  private: { driver_opts: { com.docker.network.bridge.host_binding_ipv4: 127.0.0.1 } }`,
  )
  const overlapping = { update: { order: START_FIRST }, rollback: { order: STOP_FIRST } }
  service('file_bound', {}, port(81))
  service('file_masked')
  service('file_script')
  service('file_ordered', {}, overlapping)

  stack('shop', '', { checkpointSettings: { enabled: true } })
  service('shop_web', { imageId: 'sha256:1' }, overlapping)
  service('shop_inner', {}, { task: on('inner'), ...port(82) })
  service('shop_local', {}, { task: on('inner'), ...port(83, '127.0.0.1') })
  const preStart = { steps: [{ command: ['migrate'] }] }
  service('shop_steps', { preStart, ...volume('steps') }, sole)
  service('shop_readonly', { preStart, readOnly: true })
  service('shop_uploads', volume('uploads', { volumeShared: true }), { update: overlapping.update })
  const once = { restart: { condition: RestartCondition.ON_FAILURE } }
  const condition = DependencyCondition.DEPENDENCY_COMPLETED
  const rollout = {
    dependsOn: ['shop_migrate', 'shop_limited'].map(service => ({ service, condition })),
  }
  service('shop_migrate', {}, { task: once })
  service('shop_limited', {}, { task: { restart: { ...once.restart, maxAttempts: 3 } } })
  service('shop_api', {}, { rollout })
  service('shop_db', {
    image: 'postgres:18',
    healthcheck: { test: ['CMD', 'true'] },
    ...volume('db'),
  })
  service('shop_cache', { image: 'redis:8', pull: { policy: 'always' } })
  service('shop_cron', {}, sole)
  backup('project', null, { 'io.skein.path': '.' })
  service('shop_php', volume('project'))
  service('shop_data', volume('project', { volumeSubpath: 'data' }))
  const kept = { keptVolumes: { slots: [{ slot: 1, volumes: { '/files': 'abc' } }] } }
  service('keeper', {}, {}, kept)
  service('preferring', volume('', { volumeLocality: VolumeLocality.PREFERRED }), {}, kept)
  service('export', volume(''), { replicatedJob: {} })
  service('nightly', {}, { replicatedJob: {}, schedule: { cron: '0 0 * * *' }, rollout })

  for (const name of ['blog', 'wiki']) {
    stack(name, '', { atomic: name === 'wiki' })
    service(`${name}_app`, { imageId: 'sha256:2', ...volume(name) })
    tx.create('link', make(v1.GitLink, { id: name, spec: named(name), credentialId: 'link' }))
  }
}

t.test('each change names the objects that it affects', async t => {
  const cluster = await aCluster(t, { m1: IDLE_HOST, w1: IDLE_HOST })
  await cluster.store.update(createObjects)
  const report = await cluster.report()
  const rejection = report.ChangedDefaults.find(({ Change }) => Change.includes('rejects'))?.Objects
  t.match(rejection, { length: 1, 0: /^stack old: compose.yaml:1:\d+: services.web.annotations/ })
  checkObjects(t, report, {
    'Label values': ['certificate laptop', 'token child', 'token traefik'],
    'DNS servers': ['container lonely', 'service isolated'],
    unencrypted: ['network plain'],
    password: ['volume bucket', 'volume targeted'],
    builds: ['service shop_web'],
    rejects: rejection ?? [],
    host_binding_ipv4: ['service file_bound', 'service shop_inner'],
    umask: ['service file_masked'],
    'stops before': ['service shop_steps'],
    inherits: ['service shop_readonly'],
    'two versions': ['service shop_uploads'],
    'A rollback': ['service shop_web'],
    'code 0': ['service file_script'],
    migration: ['service shop_migrate'],
    database: ['service shop_db'],
    drain: ['service shop_cron'],
    'health check': ['service shop_db'],
    'restores no checkpoint': ['stack shop'],
    'own directory': ['service shop_php'],
    'Git link': ['stack blog'],
    pauses: ['volume auto'],
    inconsistent: ['volume torn'],
    pipefail: ['volume piped'],
    'waits for its node': ['service keeper'],
    'set aside': ['service export'],
    depends_on: ['service nightly'],
  })
  t.equal(report.ChangedDefaults.length + 2, CHANGED_DEFAULTS.length, 'two are about hosts')
  const unchecked = report.NotChecked.join('\n')
  t.match(unchecked, /Compose file of stack blog, stack shop, stack wiki,/)
  t.match(unchecked, /restrict the ports of service file_bound, service shop_inner\./)
  t.match(unchecked, /ports of service file_bound, service shop_inner, service shop_local can be/)
  t.match(unchecked, /backups of volume keyed has its own RESTIC_PASSWORD/)
  t.match(unchecked, /backups of volume auto grow/)
})

t.test('changes between nodes do not affect a single server', async t => {
  const cluster = await aCluster(t)
  await cluster.store.update(createObjects)
  const changes = (await cluster.report()).ChangedDefaults.map(({ Change }) => Change)
  t.notMatch(changes.join('\n'), /unencrypted|drain|waits for its node/)
})

t.test("reads the previous release's recorded cluster", async t => {
  const cluster = await aCluster(t)
  const { body } = readBackup(readFileSync(releaseFile(PREVIOUS_RELEASE.commit, 'cluster.backup')))
  const state = readRestorable(body)
  cluster.store.restore(state, state.version)
  const report = await cluster.report()
  const scripts = 'kv_a kv_b kv_c notes_app post_mail post_worker shop_api shop_db'.split(' ')
  checkObjects(t, report, {
    'Label values': ['token watcher'],
    builds: ['service site_www'],
    'stops before': ['service notes_app'],
    'code 0': scripts.map(name => `service ${name}`),
    'restores no checkpoint': ['stack notes'],
    pauses: ['volume shop_data'],
  })
})
