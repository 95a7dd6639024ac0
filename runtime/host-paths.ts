// Inspects and creates the source paths of bind mounts on a host.
import * as fs from 'node:fs/promises'
import { posix } from 'node:path'
import { ignoreErrors } from './fs.ts'
import { type PathKind, systemHostFiles } from './host-files.ts'
import { isPlaceholder } from './placeholder.ts'

/** `empty` means an empty directory. `network` means that the path is on a network file system. */
export type PathState = PathKind | 'empty' | 'network'

export interface PathFacts {
  readonly state: PathState
  /**
   * Identifies the file. Two hosts report the same value only if they share a kernel and see the
   * same file. Empty if unknown.
   */
  readonly identity: string
}

/** Describes a path in terms that stay the same after a reboot, unlike device numbers. */
export interface PathIdentity {
  /** A directory that has only placeholder files counts as empty. */
  readonly state: PathState
  /** INODE:BIRTH_TIME of a regular file or directory, and otherwise empty. */
  readonly file: string
  /** The mount points that contain the path, outermost first. */
  readonly mountPoints: readonly string[]
  /** True if the path exists on a RAM disk. */
  readonly isInMemory?: boolean
}

export interface HostPaths {
  /** Returns the path's file type, following symbolic links. */
  kind(path: string): Promise<PathKind>
  /** Returns information about the path, following symbolic links. */
  facts(path: string): Promise<PathFacts>
  identify(path: string): Promise<PathIdentity>
  /** Returns the path at which this process can open the host's file. */
  locate(path: string): Promise<string>
  /**
   * Creates a directory and its parents, as Docker Engine does.
   * @returns false if the path already exists
   */
  create(path: string): Promise<boolean>
}

const NETWORK_TYPE =
  /^(?:nfs4?|cifs|smb3|ceph|glusterfs|lustre|gfs2|ocfs2|gpfs|beegfs|afs|fuse\.(?:glusterfs|ceph(?:-fuse)?|sshfs|rclone|s3fs|gcsfuse|juicefs|mfs|seaweedfs))$/
/** Maximum number of symlinks to follow in one lookup. Matches the kernel's limit. */
const LINKS_MAX = 40

/**
 * @param root the path at which this process sees the host's root directory, either `/` or
 * `/proc/1/root`
 */
export function systemHostPaths(root = '/'): HostPaths {
  const mountTable = root === '/' ? '/proc/self/mountinfo' : posix.join(root, 'proc/1/mountinfo')
  return {
    kind: async path => systemHostFiles.kind(posix.join(root, await resolved(root, path))),

    async facts(path) {
      const real = await resolved(root, path)
      const here = posix.join(root, real)
      const kind = await systemHostFiles.kind(here)
      if (kind === '' || kind === 'other') return { state: kind, identity: '' }
      const table = await fs.readFile(mountTable, 'utf8').catch(() => '')
      if (isOnNetwork(table, real)) return { state: 'network', identity: '' }
      const state = kind === 'directory' && (await isEmpty(here)) ? 'empty' : kind
      return { state, identity: await identityOf(here).catch(() => '') }
    },

    async identify(path) {
      const real = await resolved(root, path)
      const here = posix.join(root, real)
      const kind = await systemHostFiles.kind(here)
      // Open the directory before reading the mount table, because that triggers an automount.
      const state = kind === 'directory' && (await isEmpty(here, isPlaceholder)) ? 'empty' : kind
      const table = (await fs.readFile(mountTable, 'utf8').catch(ignoreErrors('ENOENT'))) ?? ''
      const mounts = mountsAround(table, real)
      const mountPoints = mounts.map(({ point }) => point)
      if (kind === '' || kind === 'other') return { state, file: '', mountPoints }
      const { ino, birthtimeNs } = await fs.stat(here, { bigint: true })
      const file = `${ino}:${birthtimeNs}`
      const isInMemory = ['tmpfs', 'ramfs'].includes(mounts.at(-1)?.type ?? '')
      return { state: isOnNetwork(table, real) ? 'network' : state, file, mountPoints, isInMemory }
    },

    locate: async path => posix.join(root, await resolved(root, path)),

    async create(path) {
      const real = posix.join(root, await resolved(root, path))
      if ((await systemHostFiles.kind(real)) !== '') return false
      const first = await fs.mkdir(real, { recursive: true, mode: 0o755 })
      // Set the mode explicitly, because the daemon's umask could deny access to container users.
      for (let at = real; first && at.length >= first.length; at = posix.dirname(at))
        await fs.chmod(at, 0o755)
      return true
    },
  }
}

/**
 * Whether the innermost mount that contains `path` is a network file system.
 * @param table mount table in the format of /proc/self/mountinfo, where later mounts hide earlier
 * ones
 */
export function isOnNetwork(table: string, path: string): boolean {
  return NETWORK_TYPE.test(mountsAround(table, path).at(-1)?.type ?? '')
}

/** Parses a table in the format of /proc/self/mountinfo. */
export function mountsOf(table: string): readonly { point: string; type: string }[] {
  return table.split('\n').map(line => {
    const [own = '', type = ''] = line.split(' - ')
    const point = (own.split(' ')[4] ?? '').replaceAll(/\\([0-7]{3})/g, (_, octal: string) =>
      String.fromCodePoint(Number.parseInt(octal, 8)),
    )
    return { point, type: type.split(' ')[0] ?? '' }
  })
}

/** Returns the mounts that contain `path`, outermost first. */
export function mountsAround(
  table: string,
  path: string,
): readonly { point: string; type: string }[] {
  const isAround = (point: string): boolean =>
    point === '/' || point === path || (point !== '' && path.startsWith(`${point}/`))
  return mountsOf(table)
    .filter(({ point }) => isAround(point))
    .toSorted((a, b) => a.point.length - b.point.length)
}

/**
 * Resolves all symbolic links in `path`. Absolute links are resolved relative to `root`, as they
 * are on the host.
 */
async function resolved(root: string, path: string): Promise<string> {
  const rest = path.split('/')
  let done = '/'
  for (let links = 0; rest.length > 0;) {
    const next = posix.join(done, rest.shift() ?? '')
    const isLink = next !== '/' && links < LINKS_MAX
    const target = isLink ? await fs.readlink(posix.join(root, next)).catch(() => '') : ''
    if (target === '') done = next
    else {
      links += 1
      rest.unshift(...target.split('/'))
      if (target.startsWith('/')) done = '/'
    }
  }
  return done
}

async function identityOf(path: string): Promise<string> {
  const boot = await fs.readFile('/proc/sys/kernel/random/boot_id', 'utf8')
  const { dev, ino, birthtimeNs } = await fs.stat(path, { bigint: true })
  return `${boot.trim()}:${dev}:${ino}:${birthtimeNs}`
}

async function isEmpty(directory: string, ignores?: (name: string) => boolean): Promise<boolean> {
  await using entries = await fs.opendir(directory, { bufferSize: 1 }).catch(() => undefined)
  let entry = await entries?.read()
  while (entry && ignores?.(entry.name)) entry = await entries?.read()
  return entry === null
}
