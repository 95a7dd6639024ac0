// Builds test images from binaries on this machine and loads them into each engine, without a
// registry. This module writes the archive instead of using `docker import`, so that image IDs are
// the same on all hosts.
import { createHash } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import tar from 'tar-stream'
import type { Host } from './host.ts'
import { labRoot } from './layout.ts'
import { withLock } from './lock.ts'
import { type RootfsEntry, rootfs } from './rootfs.ts'
import { runOk } from './run.ts'

export interface ImageConfig {
  readonly tag: string
  readonly config: Readonly<Record<string, unknown>>
}

/**
 * All test images contain the same files. Update tests switch to tools:2, and redis:7 runs Redis by
 * default.
 */
const IMAGES: readonly ImageConfig[] = [
  { tag: 'skein/tools:1', config: { Env: ['PATH=/bin', 'VERSION=1'], Cmd: ['sh'] } },
  { tag: 'skein/tools:2', config: { Env: ['PATH=/bin', 'VERSION=2'], Cmd: ['sh'] } },
  {
    tag: 'skein/redis:7',
    config: {
      Env: ['PATH=/bin', 'REDIS_VERSION=7'],
      Cmd: ['redis-server'],
      WorkingDir: '/data',
      ExposedPorts: { '6379/tcp': {} },
    },
  },
]

/**
 * The start of a Dockerfile for an image that has only busybox. It is less than a tenth of the size
 * of the test images, and so is cheap to push and to copy between hosts.
 */
export const FROM_BUSYBOX = 'FROM scratch\nCOPY --from=skein/tools:1 /bin /bin'

const ARCHIVE_AGE_MS = 10 * 60_000
const CREATED = '2026-01-01T00:00:00Z'
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: 'amd64', arm64: 'arm64' }

/**
 * Builds an archive of all test images, unless an identical one is cached.
 * @returns the path of the archive, for `docker load`
 */
export async function buildImages(log: (line: string) => void): Promise<string> {
  const layer = await packLayer(await rootfs())
  const key = sha256(Buffer.concat([layer, Buffer.from(JSON.stringify(IMAGES))])).slice(0, 16)
  const cache = join(labRoot(), 'cache')
  const file = join(cache, `images-${key}.tar`)
  if (existsSync(file)) return file
  await withLock(`${cache}.lock`, async () => {
    if (existsSync(file)) return
    mkdirSync(cache, { recursive: true })
    dropOldArchives(cache)
    writeFileSync(`${file}.draft`, await packArchive(layer))
    renameSync(`${file}.draft`, file)
    log(`built ${IMAGES.map(image => image.tag).join(', ')}`)
  })
  return file
}

/** Removes old archives. Recent ones may still be in use by another lab. */
function dropOldArchives(cache: string): void {
  for (const name of readdirSync(cache)) {
    const file = join(cache, name)
    // Another lab may rename its temporary file at any time.
    const stats = statSync(file, { throwIfNoEntry: false })
    if (stats !== undefined && Date.now() - stats.mtimeMs > ARCHIVE_AGE_MS)
      rmSync(file, { recursive: true, force: true })
  }
}

/** Loads an archive of images into a host's engine. */
export async function loadImages(host: Host, archive: string): Promise<void> {
  await host.docker('load', '--quiet', '--input', archive)
}

/**
 * Returns the path of the cached image store for an archive. The cache exists because loading an
 * archive takes four times as long as all later steps.
 */
function storedDisk(archive: string, host: Host): string {
  return `${archive.slice(0, -'.tar'.length)}-${host.imageStore().name}`
}

/**
 * Copies a cached image store to a host that has never been powered on.
 * @returns false if nothing is cached; the caller must then load the images and call `keepImages`
 */
export async function plantImages(host: Host, archive: string): Promise<boolean> {
  const stored = storedDisk(archive, host)
  if (!existsSync(stored)) return false
  mkdirSync(host.dir, { recursive: true })
  await link(stored, join(host.dir, 'data'))
  return true
}

/**
 * Caches the image store of an engine that has just loaded an archive, for reuse by later hosts.
 */
export async function keepImages(host: Host, archive: string): Promise<void> {
  const stored = storedDisk(archive, host)
  const draft = `${stored}.${process.pid}.${host.name}`
  mkdirSync(draft, { recursive: true })
  for (const part of host.imageStore().parts)
    await link(join(host.dir, 'data', part), join(draft, part))
  try {
    renameSync(draft, stored)
  } catch (error) {
    rmSync(draft, { recursive: true, force: true })
    // Ignore the failure if another host stored its copy of the images first.
    if (!existsSync(stored)) throw error
  }
}

/**
 * Copies a directory using hard links. This is safe because engines replace the files in their
 * store instead of modifying them. The exception is containerd's databases, which get real copies.
 */
async function link(from: string, to: string): Promise<void> {
  await runOk(['cp', '-al', from, to])
  const copy = 'cp -a "$1" "$1.copy" && mv "$1.copy" "$1"'
  await runOk(['find', to, '-name', '*.db', '-exec', 'sh', '-ec', copy, 'copy', '{}', ';'])
}

export async function packLayer(entries: readonly RootfsEntry[]): Promise<Buffer> {
  return pack(
    entries.map(({ path, mode, content, target }): TarFile => {
      const header = { mode, mtime: new Date(CREATED), uid: 0, gid: 0 }
      if (content !== undefined) return [{ ...header, name: path, type: 'file' }, content]
      if (target !== undefined)
        return [{ ...header, name: path, type: 'symlink', linkname: target }]
      return [{ ...header, name: `${path}/`, type: 'directory' }]
    }),
  )
}

/**
 * Packs the images in `docker save` format: a manifest, one config per image, and the shared layer.
 */
function packArchive(layer: Buffer): Promise<Buffer> {
  const images = IMAGES.map(image => {
    const config = Buffer.from(JSON.stringify(imageJson(image, [sha256(layer)])))
    return { tag: image.tag, name: `${sha256(config)}.json`, config }
  })
  const manifest = images.map(({ tag, name }) => ({
    Config: name,
    RepoTags: [tag],
    Layers: ['layer.tar'],
  }))
  const header = { mode: 0o644, mtime: new Date(CREATED), type: 'file' } as const
  return pack([
    [{ ...header, name: 'manifest.json' }, Buffer.from(JSON.stringify(manifest))],
    ...images.map(({ name, config }): TarFile => [{ ...header, name }, config]),
    [{ ...header, name: 'layer.tar' }, layer],
  ])
}

export function imageJson({ config }: ImageConfig, layerDigests: readonly string[]): unknown {
  return {
    architecture: ARCHITECTURES[process.arch] ?? process.arch,
    os: 'linux',
    created: CREATED,
    config,
    rootfs: { type: 'layers', diff_ids: layerDigests.map(digest => `sha256:${digest}`) },
    history: layerDigests.map(() => ({ created: CREATED, created_by: 'test/lab/images.ts' })),
  }
}

type TarFile = readonly [header: Partial<tar.Header> & { name: string }, content?: Buffer]

export async function pack(files: readonly TarFile[]): Promise<Buffer> {
  const out = tar.pack()
  for (const [header, content] of files) out.entry(header, content ?? Buffer.alloc(0))
  out.finalize()
  return buffer(out)
}

export function sha256(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('hex')
}
