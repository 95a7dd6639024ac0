// Goal: with the shipped configuration and no manually added targets, Debian's Prometheus scrapes
// every node and records correct values. The example stack runs Prometheus and Alertmanager on the
// cluster, and survives the loss of a host. Outsiders and other containers can read none of it.
// Method: runs Prometheus on a lab manager, and again as a service, and queries the Prometheus API.
import t from 'tap'
import { copyFileSync, cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { Host } from '../lab/host.ts'
import { ensurePackages, programPath } from '../lab/install.ts'
import { until } from '../support/cluster.ts'
import { clusterFor } from '../support/e2e.ts'

await ensurePackages(['prometheus', 'prometheus-alertmanager'])
const cluster = await clusterFor(t, 'metrics', { managers: 1 })
const [h1, h2, h3] = cluster.lab.hosts
if (!h1 || !h2 || !h3) throw new Error('the lab has too few hosts')
const shipped = resolve(import.meta.dirname, '../../deploy')
const deploy = join(h1.dir, 'deploy')
for (const part of ['examples', 'prometheus'])
  cpSync(join(shipped, part), join(deploy, part), { recursive: true })
await cluster.run(h1, 'swarm', 'metrics-token', '--out', join(deploy, 'prometheus/credentials'))
const CONFIG = join(deploy, 'prometheus/prometheus.yml')
/** The web pages and templates from Debian's Prometheus and Alertmanager packages. */
const SHARED_FILES = '/usr/share/prometheus'
/** The exit code of curl. */
const CONNECTION_REFUSED = 7

await cluster.run(
  h1,
  'service',
  'create',
  '--name',
  'web',
  '--replicas',
  '4',
  '--stop-signal',
  'SIGKILL',
  'skein/tools:1',
  'sleep',
  '100000',
)
await h1.spawn(
  [
    'prometheus',
    `--config.file=${CONFIG}`,
    `--storage.tsdb.path=${join(h1.dir, 'prometheus')}`,
    '--web.listen-address=127.0.0.1:9191',
  ],
  { logFile: join(h1.dir, 'prometheus.log') },
)

const ask = async (path: string): Promise<unknown> => {
  const { code, stdout } = await h1.exec([
    'curl',
    '-sf',
    '-m',
    '5',
    `http://127.0.0.1:9191/api/v1/${path}`,
  ])
  return code === 0 ? (JSON.parse(stdout) as { data: unknown }).data : undefined
}
const query = async (
  expression: string,
): Promise<{ metric: Record<string, string>; value: string }[]> => {
  const data = (await ask(`query?query=${encodeURIComponent(expression)}`)) as
    | { result: { metric: Record<string, string>; value: [number, string] }[] }
    | undefined
  return (data?.result ?? []).map(({ metric, value }) => ({ metric, value: value[1] }))
}

const sorted = (names: readonly (string | undefined)[]): string[] =>
  names.map(String).toSorted((a, b) => a.localeCompare(b))

t.test('the shipped configuration is valid', async t => {
  const { code, stdout, stderr } = await h1.exec(['promtool', 'check', 'config', CONFIG])
  t.equal(code, 0, stdout + stderr)
})

t.test('a node’s metrics are well formed', async t => {
  for (const path of ['/metrics', '/metrics/cluster']) {
    const { code: fetched, stdout } = await h1.exec([
      'curl',
      '-sf',
      '-m',
      '5',
      `http://127.0.0.1:9477${path}`,
    ])
    t.equal(fetched, 0, `${path} is served`)
    const {
      code,
      stdout: said,
      stderr,
    } = await h1.exec(['promtool', 'check', 'metrics'], { input: stdout })
    t.equal(code, 0, `${path}: ${said}${stderr}`)
  }
})

t.test('every node is a target and up', async t => {
  const up = await until(
    async () => {
      const rows = await query('up{job="skein"} == 1')
      return rows.length === 3 && rows
    },
    60_000,
    async () => JSON.stringify(await ask('targets')),
  )
  t.same(sorted(up.map(row => row.metric['node'])), ['h1', 'h2', 'h3'])
  t.same(sorted(up.map(row => row.metric['role'])), ['agent', 'agent', 'manager'])
  // Check all jobs, because a listed target that cannot be scraped would cause a permanent alert.
  const readable = await until(
    async () => {
      const rows = await query('up{job="skein-cluster"}')
      return rows.length === 1 && rows
    },
    60_000,
    async () => JSON.stringify(await ask('targets')),
  )
  t.match(readable, [{ metric: { node: 'h1' }, value: '1' }])
  t.same(await query('up == 0'), [])
})

t.test('the number of running tasks is correct before and after scaling', async t => {
  const shows = (wanted: string): Promise<unknown> =>
    until(
      async () => (await query('skein_service_tasks_running{service="web"}'))[0]?.value === wanted,
      60_000,
      async () => JSON.stringify(await query('skein_service_tasks_running')),
    )
  await shows('4')
  await cluster.run(h1, 'service', 'scale', 'web=2')
  await shows('2')
  t.equal((await query('skein_service_replicas_desired{service="web"}'))[0]?.value, '2')
  t.equal((await query('sum(skein_raft_is_leader)'))[0]?.value, '1')
})

/** Runs a command in one of the service's containers on a host. */
const execIn = (host: Host, service: string, ...argv: string[]): ReturnType<Host['exec']> =>
  host.exec(['sh', '-c', `docker exec $(docker ps -qlf name=${service}) "$@"`, '-', ...argv])

t.test('outsiders and containers can read only the health checks', async t => {
  const { client } = cluster.lab
  for (const path of ['/metrics', '/metrics/cluster', '/sd/prometheus'])
    for (const scheme of ['http', 'https']) {
      const url = `${scheme}://${h1.address}:9477${path}`
      const { stdout } = await client.exec(['curl', '-sk', '-m', '5', '-w', ' %{http_code}', url])
      t.match(stdout, /skein swarm metrics-token"} 401$/, url)
    }
  const health = await client.exec(['curl', '-s', '-m', '5', `http://${h2.address}:9477/readyz`])
  t.equal(health.stdout, '{"status":"ok"}')
  const [task] = await cluster.rows(h1, 'service', 'ps', '-f', 'desired-state=running', 'web')
  const own = cluster.lab.hosts.find(({ name }) => name === task?.['Node']) ?? h1
  for (const { name, address } of cluster.lab.hosts) {
    const url = `http://${address}:9477/metrics`
    const { stderr } = await execIn(own, 'web', 'wget', '-qO-', '--header', 'Host: localhost', url)
    t.match(stderr, '401 Unauthorized', `a container on ${own.name} reads ${name}`)
  }
})

/** Reads from the example stack, through a service's virtual IP on the stack's network. */
const get = async (path: string): Promise<unknown> => {
  const url = `http://${path.startsWith('9090') ? 'prometheus' : 'alertmanager'}:${path}`
  const wget = ['timeout', '5', 'wget', '-qO-', url]
  const { code, stdout } = await execIn(h2, 'monitoring_prometheus', ...wget)
  return code === 0 ? JSON.parse(stdout) : undefined
}

/** Waits until several responses in a row match, so that every replica has been asked. */
function untilAllMatch(path: string, matches: (text: string) => boolean): Promise<unknown> {
  const read = async (): Promise<string> => JSON.stringify(await get(path)) ?? ''
  const allMatch = async (): Promise<boolean> => {
    for (let round = 0; round < 6; round++) if (!matches(await read())) return false
    return true
  }
  return until(allMatch, 90_000, read)
}

t.test('the example stack runs Prometheus and Alertmanager on every manager', async t => {
  for (const [name, program] of [
    ['prometheus', 'prometheus'],
    ['alertmanager', 'prometheus-alertmanager'],
  ] as const) {
    const dir = join(h1.dir, program)
    mkdirSync(dir, { recursive: true })
    copyFileSync(programPath(program) ?? program, join(dir, 'program'))
    cpSync(SHARED_FILES, join(dir, 'files'), { recursive: true })
    writeFileSync(
      join(dir, 'Dockerfile'),
      `FROM skein/tools:1
      COPY program /bin/${name}
      COPY files ${SHARED_FILES}
      ENTRYPOINT ["/bin/${name}"]`,
    )
    const docker = ['docker', '-H', 'unix:///run/skein/skein.sock']
    const { code, stderr } = await h1.exec([...docker, 'build', '-t', `prom/${name}:test`, dir])
    t.equal(code, 0, stderr)
  }
  await cluster.run(h1, 'node', 'promote', 'h2', 'h3')
  const images = 'PROMETHEUS_IMAGE=prom/prometheus:test ALERTMANAGER_IMAGE=prom/alertmanager:test'
  const stack = join(deploy, 'examples/monitoring.yml')
  const command = `${images} ${join(shipped, 'skein')} deploy ${stack}`
  // Two large images are copied to two nodes, while other tests run.
  const { code, stderr } = await h1.exec(['bash', '-c', command], { timeoutMs: 240_000 })
  t.equal(code, 0, stderr)
  const services = await cluster.rows(h1, 'stack', 'services', 'monitoring')
  t.match(services, [{ Replicas: /^3\/3/ }, { Replicas: /^3\/3/ }])
  await untilAllMatch('9090/api/v1/query?query=count(up{job="skein"}==1)', text =>
    text.includes('"3"]'),
  )
  await untilAllMatch('9093/api/v2/status', text => text.match(/:9094"/g)?.length === 3)
  await untilAllMatch('9093/api/v2/alerts', text => text.includes('SkeinWatchdog'))
  t.notMatch(JSON.stringify(await get('9093/api/v2/alerts')), /SkeinDiscoveryFails/)
})

t.test('the example stack is closed to outsiders, and opens through port-forward', async t => {
  for (const [service, port] of Object.entries({ prometheus: '9090', alertmanager: '9093' })) {
    const curl = (address: string): string[] => ['curl', '-sfm5', `${address}:${port}/-/healthy`]
    t.equal((await cluster.lab.client.exec(curl(h1.address))).code, CONNECTION_REFUSED, service)
    await h1.spawn([join(shipped, 'skein'), 'port-forward', `monitoring_${service}`, port], {
      logFile: join(h1.dir, `forward-${service}.log`),
    })
    await until(
      async () => (await h1.exec(curl('127.0.0.1'))).code === 0,
      30_000,
      () => readFileSync(join(h1.dir, `forward-${service}.log`), 'utf8'),
    )
  }
})

t.test('a node that is down remains a target, and the example stack reports it', async t => {
  t.same(await query('up == 0'), [], 'all targets are up before the node is killed')
  await h3.kill()
  await until(
    async () => (await query('up{job="skein",node="h3"} == 0')).length === 1,
    60_000,
    async () => JSON.stringify(await query('up')),
  )
  t.equal((await query('up{job="skein"} == 1')).length, 2)
  await untilAllMatch('9090/api/v1/query?query=skein_problem{code="node-down"}', text =>
    text.includes('"name":"h3"'),
  )
  await untilAllMatch('9093/api/v2/alerts', text => text.includes('SkeinWatchdog'))
})
