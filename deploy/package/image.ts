// Builds a container image that contains Skein and the tools it runs. The tools are installed from
// Debian packages.
import { createHash } from 'node:crypto'
import { createReadStream, existsSync, mkdirSync, renameSync, statSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { BASE_PROGRAMS } from '../../runtime/shell-script.ts'
import { debianFiles } from './debian-files.ts'
import { run } from './run.ts'
import { link, write } from './shared-files.ts'
import type { Program } from './tree.ts'

/** Debian packages that provide Node's shared libraries and the tools that the daemon runs. */
export const TOOLS = [
  ...new Set(BASE_PROGRAMS.map(({ debian }) => debian)),
  'bubblewrap',
  'ca-certificates',
  'conntrack',
  'dash',
  'git',
  'git-lfs',
  'haproxy',
  'iptables',
  'iproute2',
  'iputils-arping',
  'iputils-ping',
  'libatomic1',
  'libstdc++6',
  'nftables',
  'openssh-client',
  'openssl',
  'procps',
  'restic',
  'rsync',
  'wireguard-go',
  'wireguard-tools',
]
/**
 * An iptables wrapper. It can use nsenter because the container shares the host's PID and network
 * namespaces.
 */
const IPTABLES = `#!/bin/sh
# Prefer the host's iptables (legacy or nft), which manages the engine's rules. Fall back if it is missing or nsenter is denied.
if nsenter -t 1 -m -- iptables --version >/dev/null 2>&1; then exec nsenter -t 1 -m -- iptables "$@"; fi
exec iptables-nft "$@"
`
const MODPROBE = `#!/bin/sh
# Kernel modules are stored on the host's file system.
exec nsenter -t 1 -m -- modprobe "$@"
`
/** The proxy's workers run as nobody, because any other ID may belong to a user of the host. */
const PASSWD = `root:x:0:0:root:/root:/bin/sh
nobody:x:65534:65534:nobody:/nonexistent:/usr/sbin/nologin
`
const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin'

interface Blob {
  readonly mediaType: string
  readonly digest: string
  readonly size: number
}

/**
 * Writes `skein-VERSION-image-ARCHITECTURE.tar` to `out`, for use with `docker load`. The archive
 * is an OCI layout, plus the manifest.json that Docker Engine versions before 25 require.
 *
 * @see https://github.com/opencontainers/image-spec/blob/main/image-layout.md
 */
export async function image(program: Program, stage: string, out: string): Promise<void> {
  const { version, architecture, isFast, tree } = program
  const [tools, files, layout] = ['tools', 'files', 'layout'].map(name => join(stage, name)) as [
    string,
    string,
    string,
  ]
  debianFiles(TOOLS, architecture, tools)
  write(join(tools, 'usr/local/sbin/iptables'), IPTABLES, 0o755)
  write(join(tools, 'usr/local/sbin/modprobe'), MODPROBE, 0o755)
  write(join(tools, 'etc/passwd'), PASSWD)
  for (const dir of ['root', 'tmp']) mkdirSync(join(tools, dir), { recursive: true })
  symlinkSync('/run', join(tools, 'var/run'))
  // Debian normally creates this link when the package is installed.
  symlinkSync('mawk', join(tools, 'usr/bin/awk'))
  requireBasePrograms(tools)
  link(tree, join(files, 'usr/lib/skein'))
  mkdirSync(join(files, 'usr/bin'), { recursive: true })
  symlinkSync('../lib/skein/deploy/skein', join(files, 'usr/bin/skein'))

  const blobs = join(layout, 'blobs/sha256')
  mkdirSync(blobs, { recursive: true })
  const layers = [await layer(tools, blobs, isFast), await layer(files, blobs, isFast)]
  const created = new Date().toISOString()
  const config = await json(blobs, 'application/vnd.oci.image.config.v1+json', {
    architecture,
    os: 'linux',
    created,
    config: {
      Env: [`PATH=${PATH}`, 'SKEIN_HOST_ROOT=/proc/1/root'],
      Entrypoint: ['skein'],
      Cmd: ['daemon'],
    },
    rootfs: { type: 'layers', diff_ids: layers.map(({ content }) => content) },
    history: ['Debian tools', `Skein ${version}`].map(created_by => ({ created, created_by })),
  })
  const manifest = await json(blobs, 'application/vnd.oci.image.manifest.v1+json', {
    schemaVersion: 2,
    mediaType: 'application/vnd.oci.image.manifest.v1+json',
    config,
    layers: layers.map(({ blob }) => blob),
  })
  const names = [`skein:${version}`, 'skein:latest']
  const pathOf = ({ digest }: Blob): string => `blobs/sha256/${digest.slice('sha256:'.length)}`
  const parts = {
    'oci-layout': { imageLayoutVersion: '1.0.0' },
    'index.json': {
      schemaVersion: 2,
      manifests: names.map(name => ({
        ...manifest,
        annotations: {
          'io.containerd.image.name': `docker.io/library/${name}`,
          'org.opencontainers.image.ref.name': name.slice('skein:'.length),
        },
      })),
    },
    'manifest.json': [
      {
        Config: pathOf(config),
        RepoTags: names,
        Layers: layers.map(({ blob }) => pathOf(blob)),
      },
    ],
  }
  for (const [name, content] of Object.entries(parts))
    write(join(layout, name), JSON.stringify(content))
  const file = join(out, `skein-${version}-image-${architecture}.tar`)
  run(['tar', '-C', layout, '-cf', file, ...Object.keys(parts), 'blobs'])
}

/** A program may have moved to another package, or be a link that only an installation creates. */
function requireBasePrograms(root: string): void {
  for (const { name, debian } of BASE_PROGRAMS)
    if (!PATH.split(':').some(dir => existsSync(join(root, dir, name))))
      throw new Error(`the image lacks ${name}, which the ${debian} package should provide`)
}

/** Packs a directory. @returns the blob, and the digest of its content before compression */
async function layer(
  dir: string,
  blobs: string,
  isFast: boolean,
): Promise<{ readonly blob: Blob; readonly content: string }> {
  const draft = join(blobs, basename(dir))
  run([
    'tar',
    '--owner=0',
    '--group=0',
    '--numeric-owner',
    '--sort=name',
    '-C',
    dir,
    '-cf',
    draft,
    '.',
  ])
  const content = await digestOf(draft)
  const mediaType = 'application/vnd.oci.image.layer.v1.tar'
  if (isFast) return { blob: await storeBlob(draft, blobs, mediaType), content }
  run(['gzip', '-9n', draft])
  return { blob: await storeBlob(`${draft}.gz`, blobs, `${mediaType}+gzip`), content }
}

function json(blobs: string, mediaType: string, content: unknown): Promise<Blob> {
  const draft = join(blobs, 'draft')
  write(draft, JSON.stringify(content))
  return storeBlob(draft, blobs, mediaType)
}

/** Renames a file to its digest and returns its blob descriptor. */
async function storeBlob(file: string, blobs: string, mediaType: string): Promise<Blob> {
  const digest = await digestOf(file)
  const { size } = statSync(file)
  renameSync(file, join(blobs, digest.slice('sha256:'.length)))
  return { mediaType, digest, size }
}

async function digestOf(file: string): Promise<string> {
  const hash = createHash('sha256')
  await pipeline(createReadStream(file), hash)
  return `sha256:${hash.digest('hex')}`
}
