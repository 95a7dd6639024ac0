// The files of a stack's project directory, as a team would write them.
import { stringify } from 'yaml'
import { type App, containerPortOf, dataDirOf, hostNameOf, networksOf, sharesData } from './plan.ts'

const BACKUP = { to: 'cluster', every: '5m', mode: 'pause', keep: 100 }
const POLICIES = {
  none: null,
  backups: { 'x-skein': { backup: BACKUP } },
  failover: { 'x-skein': { backup: BACKUP, failover: { after: '1m' } } },
}

export const HANGING_LINE = 'waiting for a mirror'
export const REQUESTS_PER_REPLICA = 2

export const imageOf = (app: App, registry: string): string =>
  `${registry}/${app.program === 'web' ? `${app.stack}/${app.id}` : 'postgres'}:${app.code}`

/** The value of GREETING, which identifies the version of the environment. */
export const greetingOf = ({ id, environment }: App): string => `${id}-hello-${environment}`

/** A variable that only a Git link sets. */
export const passwordOf = ({ id }: App): string => `PASSWORD_${id.replaceAll('-', '_')}`

export const absolutePathOf = ({ id }: App): string => `/opt/${id}`

const declaredNetworksOf = (app: App): readonly string[] =>
  networksOf(app).filter(name => name !== 'default')

function networkSections(app: App): readonly (readonly [string, object | null])[] {
  if (app.networkMtu === undefined) return declaredNetworksOf(app).map(name => [name, null])
  const settings = { driver_opts: { 'com.docker.network.driver.mtu': app.networkMtu } }
  return networksOf(app).map(name => [name, settings])
}

/** @returns the content of each file by its relative path */
export function projectFiles(apps: readonly App[], registry: string): Map<string, string> {
  const services = Object.fromEntries(apps.map(app => [app.name, serviceSection(app, registry)]))
  for (const app of apps.filter(each => each.isRouteMoved))
    services[`${app.name}-front`] = {
      image: `${registry}/base:1`,
      entrypoint: ['false'],
      restart: 'unless-stopped',
      'x-skein': { routes: [`${hostNameOf(app)}:${containerPortOf(app)}`] },
    }
  const volumes = apps
    .filter(app => app.storage === 'volume')
    .map(app => [app.id, POLICIES[app.protection]])
  const networks = apps.flatMap(networkSections)
  const compose = {
    services,
    ...unlessEmpty('networks', Object.fromEntries(networks)),
    ...(volumes.length > 0 && { volumes: Object.fromEntries(volumes) }),
  }
  return new Map([
    ['compose.yaml', stringify(compose, { nullStr: '', aliasDuplicateObjects: false })],
    ['.gitignore', '*-data/*\n!.gitkeep\n'],
    ...apps.flatMap(app => Object.entries(appFiles(app, registry))),
  ])
}

function appFiles(app: App, registry: string): Record<string, string> {
  const { id, flaw = '' } = app
  const [inCode, inSettings] = flaw === 'bad-settings' ? ['', `FLAW=${flaw}\n`] : [flaw, '']
  const dockerfile = [
    `FROM ${registry}/base:1`,
    'COPY code /app/',
    ...(app.buildHangs ? [`RUN echo ${HANGING_LINE} && sleep 1000`] : []),
    ...(app.storage === 'image' ? ['VOLUME /data'] : []),
    ...(app.isRoot ? [] : ['USER app']),
  ]
  const isWeb = app.program === 'web'
  return {
    ...(isWeb && {
      [`${id}/Dockerfile`]: `${dockerfile.join('\n')}\n`,
      [`${id}/code`]: `CODE=${app.code}\nFLAW=${inCode}\n`,
    }),
    ...(app.config !== 'none' && {
      [`${id}-config/settings`]: `SETTINGS=${app.settings}\n${inSettings}`,
    }),
    ...(isWeb && app.isRoot && app.storage === 'relative' && { [`${id}-data/.gitkeep`]: '' }),
  }
}

function serviceSection(app: App, registry: string): object {
  const { id } = app
  const dataDir = dataDirOf(app)
  const data = {
    none: [],
    image: [],
    volume: [`${id}:${dataDir}`],
    relative: [`./${id}-data:${dataDir}`],
    absolute: [`${absolutePathOf(app)}:${dataDir}`],
  }[app.storage]
  const config = {
    none: [],
    'read-only': [`./${id}-config/settings:/etc/app/settings:ro`],
    writable: [`./${id}-config/settings:/etc/app/settings`],
    site: [`./${id}-config:/etc/app:ro`],
  }[app.config]
  const volumes = [...data, ...config]
  const test =
    app.program === 'web' ? 'wget -qO /dev/null http://127.0.0.1:8080/' : 'pg_isready -h 127.0.0.1'
  return {
    ...(app.image === 'built' ? { build: `./${id}` } : { image: imageOf(app, registry) }),
    restart: 'unless-stopped',
    environment: {
      APP: id,
      GREETING: greetingOf(app),
      [passwordOf(app)]: null,
      START_SECONDS: app.startSeconds,
      ...(app.storage !== 'none' && { DATA: dataDir }),
    },
    ...(app.port > 0 && { ports: [`${app.port}:${containerPortOf(app)}`] }),
    ...(volumes.length > 0 && { volumes }),
    ...(declaredNetworksOf(app).length > 0 && { networks: networksOf(app) }),
    ...(app.hasHealthCheck && { healthcheck: { test, interval: '3s', retries: 8 } }),
    ...unlessEmpty('deploy', {
      ...(app.isGlobal ? { mode: 'global' } : app.replicas !== 1 && { replicas: app.replicas }),
      ...(sharesData(app) && { update_config: { order: 'start-first' } }),
      ...(app.priority && { resources: { reservations: { cpus: '0.25' } } }),
    }),
    ...unlessEmpty('x-skein', {
      ...(app.hasRoute && !app.isRouteMoved && { routes: [hostNameOf(app)] }),
      ...(app.priority && { priority: app.priority }),
      ...(app.program === 'web' &&
        app.storage === 'volume' &&
        app.hasHealthCheck && { volumes: { [id]: { shared: true } } }),
      ...(app.autoscaleTo && {
        autoscale: { min: app.replicas, max: app.autoscaleTo, requests: REQUESTS_PER_REPLICA },
      }),
    }),
  }
}

const unlessEmpty = (key: string, section: object): object =>
  Object.keys(section).length > 0 ? { [key]: section } : {}
