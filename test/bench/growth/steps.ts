// A user's session on a cluster in which everything grows with `scale`: the stack `app`, its
// volumes, the stacks and sealed copies beside it, and the builds and their files.
import { join } from 'node:path'
import { stringify } from 'yaml'
import { SimulatedBuilder } from '../../histories/builder.ts'
import { addToken } from '../../histories/clone-fixture.ts'
import type { SimulatedCluster } from '../../histories/cluster.ts'
import type { Repositories } from '../../histories/node-backups.ts'
import { addBackupSecret, BACKUP_SECRET } from '../../support/backup-secret.ts'
import { type Interface, USER } from './clients.ts'

export interface Step {
  readonly via: Interface
  readonly line: string
  readonly body?: object
  /** Tells apart the steps that have the same line. */
  readonly note?: string
  /** Whether the step changes the cluster, so that it can be run only once. */
  readonly writes?: boolean
}

const times = (length: number): readonly number[] => Array.from({ length }, (_, at) => at)

/** Each application has ten services, two volumes, a network and a config. */
function applications(count: number, tag: number): string {
  const each = (entry: (app: number) => readonly (readonly [string, object])[]): object =>
    Object.fromEntries(times(count).flatMap(entry))
  const service = (app: number, member: number): object => ({
    image: `image${app}-${member}:${member < 2 ? 1 : tag}`,
    networks: [`net${app}`],
    ...(member < 2 && { volumes: [`data${app}-${member}:/data`] }),
    ...(member >= 2 && { environment: { DATABASE: `s${app}-0` }, depends_on: [`s${app}-0`] }),
    ...(member === 2 && { configs: [`settings${app}`] }),
    ...(member === 9 && { 'x-skein': { routes: [`app${app}.example.com:80`] } }),
  })
  return stringify({
    services: each(app => times(10).map(member => [`s${app}-${member}`, service(app, member)])),
    networks: each(app => [[`net${app}`, {}]]),
    volumes: each(app => times(2).map(member => [`data${app}-${member}`, {}])),
    configs: each(app => [[`settings${app}`, { content: `app=${app}` }]]),
    secrets: { [BACKUP_SECRET]: { external: true } },
    'x-skein': { backup: { to: 's3://backups', secret: BACKUP_SECRET, every: '240h' } },
  })
}

const shop = (tag: number): string =>
  stringify({
    services: {
      db: { image: 'store:1', volumes: ['data:/data'] },
      web: { image: `site:${tag}`, depends_on: ['db'] },
    },
    volumes: { data: {} },
  })

/** Adds what the steps need but do not measure. */
export async function prepare(cluster: SimulatedCluster, scale: number): Promise<void> {
  const repositories: Repositories = new Map()
  for (const { backups } of cluster.nodes) backups.repositories = repositories
  await cluster.during(addBackupSecret(cluster.store))
  const rights = 'view logs deploy exec secrets images'
  const stacks = ['app*', 'shop*', 'built*', BACKUP_SECRET]
  await cluster.during(addToken(cluster, USER, Object.fromEntries(stacks.map(it => [it, rights]))))
  const builds = times(scale).map(at => [`b${at}`, { build: `b${at}` }] as const)
  cluster.write({
    'app1.yml': applications(scale, 1),
    'app2.yml': applications(scale, 2),
    'shop1.yml': shop(1),
    'shop2.yml': shop(2),
    'built.yml': stringify({ services: Object.fromEntries(builds) }),
  })
  for (const [name] of builds) {
    cluster.write({ [`${name}/source`]: name, [`${name}/Dockerfile`]: 'FROM scratch\nCOPY . .' })
    for (const at of times(50)) cluster.write({ [`${name}/src/${at}`]: `file ${at}` })
  }
  const file = join(cluster.project, 'shop1.yml')
  const lines = [
    `deploy --name shop -f ${file}`,
    ...times(scale).map(at => `deploy --detach --name other${at} -f ${file}`),
    ...times(scale).map(at => `stack clone shop copy${at}`),
  ]
  for (const line of lines) {
    const { exit, output } = await cluster.skein(...line.split(' '))
    if (exit !== 0) throw new Error(output)
  }
}

export function* steps(cluster: SimulatedCluster, scale: number): Generator<Step> {
  const deploy = (stack: string, file: string): string =>
    `deploy --name ${stack} -f ${join(cluster.project, `${file}.yml`)}`
  const write = (line: string, note = ''): Step => ({ via: 'CLI', line, note, writes: true })
  const reads = (via: Interface, lines: string): readonly Step[] =>
    lines.split(/,\s+/).map(line => ({ via, line }))

  yield write(deploy('app', 'app1'), 'first')
  for (const via of ['CLI', 'remote CLI', 'Git'] as const) {
    yield { via, line: deploy('app', 'app1'), note: 'unchanged' }
    yield { via, line: `${deploy('app', 'app2')} --dry-run` }
  }
  const text = applications(scale, 2)
  yield { via: 'console', line: 'POST /api/stack', body: { name: 'app', text } }
  yield write(deploy('app', 'app2'), 'new images')
  yield write('stack rollback app')
  yield write('--progress tty restart app')
  yield write(deploy('shop', 'shop2'), 'two services')
  yield write('service scale shop_web=3')
  yield write('stack checkpoint app')
  yield write('stack rollback --with-data --yes app')
  yield write('stack backup app')
  yield write('stack clone app app-copy')
  yield { via: 'remote CLI', line: deploy('app-copy', 'app1'), note: 'sealed', writes: true }
  yield write('stack restore app --into app-copy --yes')
  yield write('stack rm app-copy')
  yield write('stack restore app --yes')
  for (const via of ['CLI', 'remote CLI'] as const)
    yield* reads(
      via,
      `status, ps, service ls, stack ls, stack ps app, stack services app, stack history app,
      stack diff app, stack checkpoints app, stack backups app, why shop_web, volume ls,
      volume ls --set-aside, network ls, config ls, route ls`,
    )
  yield* reads('CLI', 'node drain --dry-run n2, rebalance --dry-run, alert ls')
  yield write(`stack export app ${join(cluster.project, 'export')}`)
  yield* reads(
    'Docker API',
    `GET /services?status=true, GET /tasks, GET /containers/json, GET /networks, GET /volumes,
    GET /configs, GET /images/json, GET /system/df, GET /_skein/images/unused`,
  )
  yield* reads('console', 'GET /api/stack/app, GET /api/history/stack/app, GET /api/day')
  yield write('node drain --move-data n2')
  yield write('stack stop app')
  yield write('stack start app')
  yield write('stack rm app')

  // The builder's registry has none of the images above.
  void new SimulatedBuilder(cluster)
  yield write(deploy('built', 'built'), 'builds')
  for (const via of ['CLI', 'Git'] as const)
    yield { via, line: deploy('built', 'built'), note: 'rebuild check' }
  yield write(`${deploy('built-next', 'built')} --images-from built`)
}
