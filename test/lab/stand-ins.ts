// Uses Debian packages to build substitutes for the public images in deploy/examples. Each
// substitute follows the original image's conventions for environment variables, paths and
// first-start behaviour. The images of a set share one layer with the packages, and each adds the
// files from its directory in stand-ins/, if it has one.
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { condaPackage, condaPrefix } from './conda.ts'
import { debianRootWith } from './debian-root.ts'
import { type ImageConfig, imageJson, sha256 } from './images.ts'
import { withInstallLock } from './install-lock.ts'
import { Lab } from './lab.ts'
import { runOk } from './run.ts'
import type { EngineName } from './engine-build.ts'

const PACKAGES = [
  'apache2',
  'libapache2-mod-php',
  'libmariadb-java',
  'mariadb-server',
  'php-mysql',
  'tomcat10',
  'wordpress',
  'wordpress-theme-twentytwentythree',
]
/**
 * Patterns that match files which the packages install into directories that are empty in the
 * original images, and must stay empty here.
 */
const EXCLUDED = ['./dev/*', './var/lib/mysql/*', './var/www/html/*']
const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const TIMEOUT_MS = 15 * 60_000

const IMAGES: readonly ImageConfig[] = [
  {
    tag: 'mariadb:10.11',
    config: {
      Env: [`PATH=${PATH}`],
      Entrypoint: ['docker-entrypoint.sh'],
      Cmd: ['mariadbd'],
      Volumes: { '/var/lib/mysql': {} },
      ExposedPorts: { '3306/tcp': {} },
    },
  },
  {
    tag: 'wordpress:6-apache',
    config: {
      Env: [`PATH=${PATH}`, 'PHP_INI_SCAN_DIR=:/usr/local/etc/php/conf.d'],
      Entrypoint: ['docker-entrypoint.sh'],
      Cmd: ['apache2-foreground'],
      WorkingDir: '/var/www/html',
      Volumes: { '/var/www/html': {} },
      ExposedPorts: { '80/tcp': {} },
      StopSignal: 'SIGWINCH',
    },
  },
  {
    tag: 'tomcat:10.1-jre17',
    config: {
      Env: [`PATH=/usr/local/tomcat/bin:${PATH}`],
      Cmd: ['catalina.sh', 'run'],
      WorkingDir: '/usr/local/tomcat',
      ExposedPorts: { '8080/tcp': {} },
    },
  },
]

interface StandInImage extends ImageConfig {
  /** A package from conda-forge to add, for a version that Debian lacks. */
  readonly conda?: string
}

export interface StandInSet {
  readonly suite: string
  readonly packages: readonly string[]
  readonly excluded: readonly string[]
  readonly images: readonly StandInImage[]
}

const WEB_APPLICATIONS: StandInSet = {
  suite: 'bookworm',
  packages: PACKAGES,
  excluded: EXCLUDED,
  images: IMAGES,
}

export const CLUSTERED_APPLICATIONS: StandInSet = {
  suite: 'trixie',
  packages: ['amqp-tools', 'etcd-client', 'etcd-server', 'rabbitmq-server', 'redis-server'],
  excluded: ['./dev/*', './var/lib/rabbitmq/*'],
  images: [
    { tag: 'etcd:3.5', config: { Env: [`PATH=${PATH}`], Cmd: ['etcd'] } },
    {
      tag: 'rabbitmq:4',
      config: {
        Env: [`PATH=/usr/lib/rabbitmq/bin:${PATH}`, 'HOME=/var/lib/rabbitmq', 'LANG=C.UTF-8'],
        User: 'rabbitmq',
        Cmd: ['rabbitmq-server'],
        Volumes: { '/var/lib/rabbitmq': {} },
      },
    },
    {
      tag: 'redis:8',
      config: {
        Env: [`PATH=${PATH}`],
        Cmd: ['redis-server'],
        WorkingDir: '/data',
        Volumes: { '/data': {} },
      },
    },
  ],
}

const POSTGRES: ImageConfig = {
  tag: 'postgres:17',
  config: postgresConfig(
    '/usr/lib/postgresql/17',
    '/var/lib/postgresql/data',
    '/var/lib/postgresql/data',
  ),
}

export const DJANGO_APPLICATION: StandInSet = {
  suite: 'trixie',
  packages: [
    'gunicorn',
    'postgresql-17',
    'python-is-python3',
    'python3-django',
    'python3-psycopg2',
  ],
  // Built images are copied between hosts, so large files that nothing uses are left out.
  excluded: [
    './dev/*',
    './var/lib/postgresql/*',
    './usr/lib/*/libLLVM*',
    './usr/lib/*/libz3*',
    './usr/lib/*/perl',
    './usr/lib/postgresql/17/lib/bitcode',
    './usr/lib/postgresql/17/lib/llvmjit*',
    './usr/lib/python3/dist-packages/django/contrib/*/locale',
    './usr/share/i18n',
    './usr/share/perl',
  ],
  images: [
    { tag: 'django:4', config: { Env: [`PATH=${PATH}`, 'LANG=C.UTF-8'], Cmd: ['python'] } },
    POSTGRES,
  ],
}

/** The base image has no package sources, but has the packages that the tutorial installs. */
export const FLASK_APPLICATION: StandInSet = {
  suite: 'trixie',
  packages: ['gunicorn', 'postgresql-17', 'python3-flask', 'python3-psycopg'],
  excluded: [...DJANGO_APPLICATION.excluded, './etc/apt/sources.list'],
  images: [{ tag: 'debian:13-slim', config: { Env: [`PATH=${PATH}`], Cmd: ['bash'] } }, POSTGRES],
}

const POSTGRESQL_18 = 'postgresql=18'

/** The Django application with two major versions of PostgreSQL. */
export const POSTGRESQL_UPGRADE: StandInSet = {
  ...DJANGO_APPLICATION,
  images: [
    ...DJANGO_APPLICATION.images,
    {
      tag: 'postgres:18',
      conda: POSTGRESQL_18,
      config: postgresConfig(
        condaPrefix(POSTGRESQL_18),
        '/var/lib/postgresql/18/docker',
        '/var/lib/postgresql',
      ),
    },
  ],
}

function postgresConfig(prefix: string, data: string, volume: string): ImageConfig['config'] {
  return {
    // The socket is in /tmp, because these layers have no directory in /run that postgres owns.
    Env: [`PATH=${prefix}/bin:${PATH}`, 'LANG=C.UTF-8', `PGDATA=${data}`, 'PGHOST=/tmp'],
    Entrypoint: ['docker-entrypoint.sh'],
    Cmd: ['postgres'],
    Volumes: { [volume]: {} },
    ExposedPorts: { '5432/tcp': {} },
    StopSignal: 'SIGINT',
  }
}

export interface StandIns {
  /** Path of the image archive, for `docker load` or a lab's `archive` option. */
  readonly archive: string
  /** The Debian root directory that the images are built from. */
  readonly root: string
}

/**
 * Builds the images, unless they are cached.
 * @throws {LabError} with the output of the command that failed
 */
export async function standIns(
  log: (line: string) => void,
  set = WEB_APPLICATIONS,
): Promise<StandIns> {
  const root = await debianRootWith(set.packages, log, set.suite)
  for (const { conda } of set.images) if (conda) await condaPackage(conda, log)
  const listing = 'cd "$0" && find . -type f -exec sha256sum {} + | sort'
  const files = await runOk(['sh', '-c', listing, filesOf('')])
  const key = sha256(Buffer.from(JSON.stringify([set.images, set.excluded, files]))).slice(0, 12)
  const archive = `${root}-images-${key}.tar`
  if (!existsSync(archive))
    await withInstallLock(async () => {
      if (existsSync(archive)) return
      log(`building ${set.images.map(({ tag }) => tag).join(', ')}`)
      await build(set, root, archive)
    })
  return { archive, root }
}

/**
 * Loads the images into each engine once, so that later labs can hard-link the cached image store.
 */
export async function preloadStandIns(
  engine: readonly EngineName[],
  log: (line: string) => void,
  set = WEB_APPLICATIONS,
): Promise<void> {
  const { archive } = await standIns(log, set)
  const name = 'stand-ins'
  await (await Lab.attach(name).catch(() => undefined))?.down()
  await (await Lab.up({ name, hosts: engine.length, engine, archive })).down()
}

/** Writes the image archive in `docker save` format. */
async function build(set: StandInSet, root: string, archive: string): Promise<void> {
  const draft = `${archive}.draft`
  const dir = join(draft, 'content')
  rmSync(draft, { recursive: true, force: true })
  mkdirSync(dir, { recursive: true })
  try {
    const excluded = set.excluded.map(pattern => `--exclude=${pattern}`)
    const base = await pack(root, join(dir, 'base.tar'), excluded)
    const manifest = []
    for (const image of set.images) {
      const [name = ''] = image.tag.split(':')
      // File owners and modes in the archive must not depend on which user checked out the
      // repository.
      const options = ['--owner=0', '--group=0', '--mode=u=rwX,go=rX']
      const layers = new Map([['base.tar', base]])
      if (image.conda) {
        // A conda package works only at the path for which it was installed.
        const [prefix, layer] = [condaPrefix(image.conda), `${name}-conda.tar`]
        const atPrefix = `--transform=s,^\\.,.${prefix},S`
        layers.set(layer, await pack(prefix, join(dir, layer), [...options, atPrefix]))
      }
      if (existsSync(filesOf(name)))
        layers.set(`${name}.tar`, await pack(filesOf(name), join(dir, `${name}.tar`), options))
      const config = Buffer.from(JSON.stringify(imageJson(image, [...layers.values()])))
      const file = `${sha256(config)}.json`
      writeFileSync(join(dir, file), config)
      manifest.push({ Config: file, RepoTags: [image.tag], Layers: [...layers.keys()] })
    }
    writeFileSync(join(dir, 'manifest.json'), JSON.stringify(manifest))
    const whole = join(draft, 'images.tar')
    await runOk(['sh', '-c', 'cd "$0" && tar -cf "$1" *', dir, whole], { timeoutMs: TIMEOUT_MS })
    renameSync(whole, archive)
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
}

/** Packs a directory as a layer. @returns its digest */
async function pack(dir: string, file: string, options: readonly string[]): Promise<string> {
  const limit = { timeoutMs: TIMEOUT_MS }
  await runOk(['tar', '-cf', file, '--numeric-owner', ...options, '-C', dir, '.'], limit)
  return (await runOk(['sha256sum', file], limit)).slice(0, 64)
}

function filesOf(image: string): string {
  return join(import.meta.dirname, 'stand-ins', image)
}
