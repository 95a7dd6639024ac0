// The directory tree that is installed on a host: Node, dist/, the launcher, the examples, and the
// few npm packages that are not bundled. It does not require npm.
import { cpSync, existsSync, mkdirSync, readFileSync, readdirSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { run } from './run.ts'

/** The latest Node LTS release. */
const NODE_VERSION = '26.15.1'

/** Maps Node's architecture names, which the Node packages on npm also use, to Debian's. */
const ARCHITECTURES = { x64: 'amd64', arm64: 'arm64' } as const
export type Architecture = (typeof ARCHITECTURES)[keyof typeof ARCHITECTURES]
export const ALL_ARCHITECTURES: readonly Architecture[] = Object.values(ARCHITECTURES)

/** The files to ship, relative to deploy/. `skein host add` copies the last five to other hosts. */
const SHIPPED = [
  'skein',
  'skein.mjs',
  'check-node.mjs',
  'examples',
  'prometheus',
  'grafana',
  'firewall',
  'needrestart',
  'systemd/skein.service',
  'systemd/skein.socket',
  'systemd/skein-proxy.service',
  'package/install.sh',
  'package/skein.yml',
]

export interface Program {
  readonly root: string
  readonly version: string
  readonly build: string
  readonly architecture: Architecture
  readonly isFast: boolean
  /** The directory that is installed as `<prefix>/lib/skein`. */
  readonly tree: string
  /**
   * The directory that is installed as `<prefix>/share`, with the shell completions and the man
   * page.
   */
  readonly share: string
}

/**
 * Returns the Debian name of this machine's architecture.
 * @throws Error if the architecture is not supported
 */
export function ownArchitecture(): Architecture {
  const name = (ARCHITECTURES as Readonly<Record<string, Architecture>>)[process.arch]
  if (name === undefined)
    throw new Error(`cannot build packages on ${process.arch}: only x64 and arm64 are supported`)
  return name
}

/** Writes the installation tree to `to`, including the Node binary `node`. */
export function programTree(root: string, node: string, to: string): void {
  mkdirSync(join(to, 'bin'), { recursive: true })
  cpSync(node, join(to, 'bin/node'))
  plainTree(root, to)
}

/** Writes the installation tree to `to` without a Node binary, for hosts that already have Node. */
export function plainTree(root: string, to: string): void {
  mkdirSync(to, { recursive: true })
  for (const part of ['dist', 'package.json', 'LICENSE'])
    if (existsSync(join(root, part))) cpSync(join(root, part), join(to, part), { recursive: true })
  for (const part of SHIPPED)
    cpSync(join(root, 'deploy', part), join(to, 'deploy', part), { recursive: true })
  // etcd3 is not bundled, so copy it for managers that store their state in etcd.
  for (const name of withDependencies(root, 'etcd3')) {
    const from = join(root, 'node_modules', name)
    cpSync(from, join(to, 'node_modules', name), { recursive: true, dereference: true })
  }
}

/**
 * Downloads Node from the npm registry and caches it. npm verifies the checksum.
 * @returns the path of the Node binary
 */
export function nodeProgram(version = NODE_VERSION, architecture = ownArchitecture()): string {
  const suffix = architecture === ownArchitecture() ? '' : `-${architecture}`
  const cache = cacheDir(`node-${version}${suffix}`)
  const program = join(cache, 'package/bin/node')
  if (existsSync(program)) return program
  const draft = `${cache}.${process.pid}`
  mkdirSync(draft, { recursive: true })
  try {
    const name = `node-linux-${architecture === 'amd64' ? 'x64' : architecture}@${version}`
    const file = run(['npm', 'pack', '--loglevel=error', '--pack-destination', draft, name]).trim()
    run(['tar', '-xf', join(draft, file), '-C', draft, 'package/bin/node'])
    rmSync(join(draft, file))
    rmSync(cache, { recursive: true, force: true })
    cpSync(draft, cache, { recursive: true })
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return program
}

/** Returns a cache directory for the downloaded files that are needed to build packages. */
export const cacheDir = (name: string): string =>
  join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'skein', name)

/** Matches packages that contain only type declarations. */
const TYPES = /^@types\/|-types$/

/**
 * Returns a package and its transitive dependencies, as installed from the lockfile. Nested
 * packages are not listed, because they are copied with their parent.
 */
function withDependencies(
  root: string,
  name: string,
  found = new Set<string>(),
): ReadonlySet<string> {
  const file = join(root, 'node_modules', name, 'package.json')
  if (found.has(name) || TYPES.test(name) || !existsSync(file)) return found
  found.add(name)
  const nested = join(dirname(file), 'node_modules')
  const own = existsSync(nested) ? readdirSync(nested) : []
  const manifests = [
    file,
    ...own.map(each => join(nested, each, 'package.json')).filter(each => existsSync(each)),
  ]
  for (const manifest of manifests) {
    const { dependencies = {} } = JSON.parse(readFileSync(manifest, 'utf8')) as {
      dependencies?: Readonly<Record<string, string>>
    }
    for (const each of Object.keys(dependencies)) withDependencies(root, each, found)
  }
  return found
}
