// Selects each host's Docker Engine: either the one installed on this machine, or one from a Debian
// suite that is unpacked in the lab root directory.
import { linkSync, lstatSync, mkdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { condaPackage } from './conda.ts'
import { LabError } from './errors.ts'
import { withInstallLock } from './install-lock.ts'
import { labRoot } from './layout.ts'
import { runOk } from './run.ts'
import { unpacked } from './unpacked.ts'

/** A Docker Engine build used by a lab. Stored in lab.json. */
export interface EngineBuild {
  /** The version as printed by `dockerd --version`, such as `28.5.2`. */
  readonly version: string
  /** Directories to prepend to PATH. */
  readonly path: readonly string[]
  /** Additional arguments for dockerd. */
  readonly args: readonly string[]
  readonly env: Readonly<Record<string, string>>
  /** Whether images are stored by containerd instead of a graph driver. */
  readonly containerdImages: boolean
}

/** Describes the Docker CLI and plugins that a lab uses. Stored in lab.json. */
export interface ClientBuild {
  readonly path: readonly string[]
  /** Directory with docker-buildx and docker-compose. */
  readonly plugins: string
}

/**
 * Docker Engine versions that can be selected: a major version, or `own` for the locally installed
 * engine.
 */
export const ENGINES = ['own', '20', '26', '28', '29'] as const
export type EngineName = (typeof ENGINES)[number]

interface Source {
  readonly suite: string
  /** Whether to configure the engine with the default settings of Docker Engine 29. */
  readonly as29?: boolean
}

const SOURCES: Readonly<Record<Exclude<EngineName, 'own'>, Source>> = {
  '20': { suite: 'bookworm' },
  '26': { suite: 'trixie' },
  '28': { suite: 'sid' },
  '29': { suite: 'sid', as29: true },
}
const CLIENT_SUITE = 'sid'
const ENGINE_PACKAGES = ['docker.io', 'containerd']
const CLIENT_PACKAGES = ['docker-cli', 'docker-buildx']
/** Debian's Compose is a major version behind. */
const COMPOSE_PACKAGE = 'docker-compose=5'

/** @throws {LabError} for a name that is not in ENGINES */
export function engineNames(text: string): readonly EngineName[] {
  return text.split(',').map(word => {
    const name = ENGINES.find(each => each === word.trim())
    if (name === undefined)
      throw new LabError(`unknown engine "${word}" (valid engines: ${ENGINES.join(', ')})`)
    return name
  })
}

/**
 * Returns the engines for tests and benchmarks: those in SKEIN_LAB_ENGINE (`20`, or `20,28,29`), or
 * the newest by default.
 */
export function testedEngines(): readonly EngineName[] {
  return engineNames(process.env['SKEIN_LAB_ENGINE'] || '28')
}

/**
 * Returns the engines for a lab's hosts, in the order of `names`.
 * @throws {LabError} if an engine cannot be downloaded
 */
export async function engineBuilds(
  names: readonly EngineName[],
  log: (line: string) => void,
): Promise<readonly EngineBuild[]> {
  const builds: EngineBuild[] = []
  for (const name of names) builds.push(await engineBuild(name, log))
  return builds
}

async function engineBuild(name: EngineName, log: (line: string) => void): Promise<EngineBuild> {
  const source = name === 'own' ? undefined : SOURCES[name]
  const root = source && (await unpacked(source.suite, ENGINE_PACKAGES, log))
  const path = root === undefined ? [] : [join(root, 'usr/sbin'), join(root, 'usr/bin')]
  const as29 = source?.as29 === true
  return {
    version: await versionOf(path),
    path,
    args: as29 ? ['--feature=containerd-snapshotter=true'] : [],
    env: as29 ? { DOCKER_MIN_API_VERSION: '1.44' } : {},
    containerdImages: as29,
  }
}

/**
 * Returns the path of the newest Docker CLI's directory.
 * @throws {LabError} if it cannot be downloaded
 */
export async function clientDirectory(log: (line: string) => void): Promise<string> {
  return join(await unpacked(CLIENT_SUITE, CLIENT_PACKAGES, log), 'usr/bin')
}

/** @throws {LabError} if Compose cannot be downloaded */
export async function composeProgram(log: (line: string) => void): Promise<string> {
  return join(await condaPackage(COMPOSE_PACKAGE, log), 'bin/docker-compose')
}

/**
 * Returns the newest Docker CLI with its plugins.
 * @throws {LabError} if they cannot be downloaded
 */
export async function clientBuild(log: (line: string) => void): Promise<ClientBuild> {
  const directory = await clientDirectory(log)
  const plugins = join(labRoot(), 'engines', `plugins-${CLIENT_SUITE}-${COMPOSE_PACKAGE}`)
  const programs = {
    'docker-buildx': join(directory, '../libexec/docker/cli-plugins/docker-buildx'),
    'docker-compose': await composeProgram(log),
  }
  // These are hard links, because the sandbox of a Git link cannot follow a link out of /usr.
  const outdated = (): [string, string][] =>
    Object.entries(programs).filter(
      ([name, program]) =>
        lstatSync(join(plugins, name), { throwIfNoEntry: false })?.ino !== statSync(program).ino,
    )
  if (outdated().length > 0)
    await withInstallLock(async () => {
      mkdirSync(plugins, { recursive: true })
      for (const [name, program] of outdated()) {
        rmSync(join(plugins, name), { force: true })
        linkSync(program, join(plugins, name))
      }
    })
  return { path: [plugins, directory], plugins }
}

/**
 * Returns an engine's name for reports: `28.5.2`, or `28.5.2 as 29` if it is configured with the
 * defaults of Engine 29.
 */
export function engineTitle({ version, containerdImages }: EngineBuild): string {
  return containerdImages ? `${version} as 29` : version
}

async function versionOf(path: readonly string[]): Promise<string> {
  const [dir] = path
  const stdout = await runOk([dir === undefined ? 'dockerd' : join(dir, 'dockerd'), '--version'], {
    env: { PATH: `${process.env['PATH'] ?? ''}:/usr/sbin:/sbin` },
  })
  return /version (\d+[\d.]*\d)/.exec(stdout)?.[1] ?? '(unknown version)'
}
