// Common setup for e2e test files: a dedicated lab and, usually, a cluster in it. Both are removed
// when the test ends.
import type { Test } from 'tap'
import { type EngineName, testedEngines } from '../lab/engine-build.ts'
import { Lab, type UpOptions } from '../lab/lab.ts'
import { Cluster, type ClusterOptions } from './cluster.ts'

/**
 * The subnet prefix (10.80.x) of each test file's lab. The prefixes are distinct so that labs can
 * run concurrently.
 */
const SUBNETS: Readonly<Record<string, string>> = {
  member: '10.80.1',
  defaults: '10.80.108',
  failure: '10.80.2',
  service: '10.80.3',
  trust: '10.80.4',
  wal: '10.80.5',
  metrics: '10.80.6',
  network: '10.80.7',
  executor: '10.80.8',
  commands: '10.80.61',
  manual: '10.80.9',
  backup: '10.80.10',
  wireguard: '10.80.224',
  encryption: '10.80.107',
  maintain: '10.80.223',
  chaos: '10.80.11',
  production: '10.80.230',
  replays: '10.80.229',
  docker: '10.80.12',
  load: '10.80.14',
  containers: '10.80.15',
  etcd: '10.80.16',
  images: '10.80.17',
  ports: '10.80.18',
  subnets: '10.80.19',
  encrypt: '10.80.168',
  bindings: '10.80.184',
  renet: '10.80.133',
  scripts: '10.80.137',
  'own-volumes': '10.80.118',
  handovers: '10.80.134',
  stores: '10.80.27',
  soak: '10.80.60',
  compose: '10.80.20',
  deliver: '10.80.222',
  move: '10.80.33',
  leave: '10.80.142',
  migrate: '10.80.221',
  requests: '10.80.162',
  holders: '10.80.145',
  failover: '10.80.155',
  'slow-disk': '10.80.201',
  fence: '10.80.156',
  writer: '10.80.157',
  'in-place': '10.80.154',
  packages: '10.80.35',
  operators: '10.80.34',
  console: '10.80.37',
  'console-work': '10.80.38',
  'console-nodes': '10.80.39',
  upgrade: '10.80.36',
  image: '10.80.42',
  install: '10.80.45',
  remote: '10.80.43',
  access: '10.80.41',
  accounts: '10.80.141',
  builds: '10.80.57',
  'stack-builds': '10.80.183',
  'git-builds': '10.80.249',
  'git-images': '10.80.228',
  laptop: '10.80.187',
  'limited-role': '10.80.173',
  clients: '10.80.58',
  tools: '10.80.140',
  isolation: '10.80.146',
  streams: '10.80.73',
  paths: '10.80.74',
  'total-loss': '10.80.165',
  disk: '10.80.105',
  'stack-backup': '10.80.150',
  sets: '10.80.135',
  advertised: '10.80.136',
  sealed: '10.80.186',
  'pre-start': '10.80.139',
  seed: '10.80.91',
  'kept-data': '10.80.92',
  'drain-data': '10.80.94',
  wordpress: '10.80.81',
  'wp-local': '10.80.83',
  tutorial: '10.80.220',
  firewall: '10.80.190',
  'docker-user': '10.80.191',
  hosts: '10.80.200',
  tomcat: '10.80.82',
  nat: '10.80.115',
  routes: '10.80.210',
  https: '10.80.211',
  floating: '10.80.212',
  stacks: '10.80.232',
  alerts: '10.80.240',
  'alert-causes': '10.80.241',
  run: '10.80.177',
  'run-repeated': '10.80.178',
  logs: '10.80.244',
  'logs-updates': '10.80.245',
  autoscale: '10.80.246',
  'autoscale-cycle': '10.80.247',
  'git-cancel': '10.80.237',
  'git-files': '10.80.248',
  'git-how-to': '10.80.250',
  'git-pushes': '10.80.251',
  'git-leaders': '10.80.252',
  'git-errors': '10.80.253',
  'git-production': '10.80.254',
  redis: '10.80.120',
  'etcd-services': '10.80.121',
  'etcd-replicas': '10.80.122',
  rabbitmq: '10.80.123',
  clustered: '10.80.124',
  'new-addresses': '10.80.166',
  staging: '10.80.125',
  trial: '10.80.129',
  postgresql: '10.80.126',
  'one-table': '10.80.127',
  placement: '10.80.113',
  'lost-node': '10.80.97',
  'sick-node': '10.80.231',
  undo: '10.80.158',
  'undo-local': '10.80.159',
}

/** Returns the subnet prefix of a test file's lab. */
export function subnetOf(name: string): string {
  const subnet = SUBNETS[name]
  if (subnet === undefined) throw new Error(`no subnet is reserved for the lab "${name}"`)
  return subnet
}

export interface LabOptions extends Pick<UpOptions, 'engineDiskMiB' | 'engineFileSystem'> {
  /** Passed to Lab.up(). */
  readonly liveRestore?: boolean
  /** Engine versions, assigned to the hosts round-robin. @default testedEngines() */
  readonly engine?: readonly EngineName[]
  /** Passed to Lab.up(). */
  readonly archive?: string
  /** Passed to Lab.up(). */
  readonly memoryMiB?: Readonly<Record<string, number>>
}

export interface E2eOptions extends ClusterOptions, LabOptions {
  readonly hosts?: number
}

/** Creates a lab without daemons, and removes it at the end of the test. */
export async function labFor(
  t: Test,
  name: string,
  hosts = 3,
  { liveRestore = true, engine = testedEngines(), archive, memoryMiB, ...disk }: LabOptions = {},
): Promise<Lab> {
  const labName = `e2e-${name}`
  await (await Lab.attach(labName).catch(() => undefined))?.down()
  const subnet = SUBNETS[name]
  const place = subnet === undefined ? {} : { subnet }
  const lab = await Lab.up({
    hosts,
    name: labName,
    liveRestore,
    engine,
    archive,
    memoryMiB,
    engineDiskMiB: disk.engineDiskMiB,
    engineFileSystem: disk.engineFileSystem,
    ...place,
  })
  t.comment(`engines: ${lab.hosts.map(host => host.engineTitle).join(', ')}`)
  t.teardown(() => lab.down())
  return lab
}

/** Creates a lab with a cluster on all its hosts, and removes both at the end of the test. */
export async function clusterFor(
  t: Test,
  name: string,
  options: E2eOptions = {},
): Promise<Cluster> {
  return Cluster.up(await labFor(t, name, options.hosts, options), options)
}
