// Images that contain only busybox. Loading the lab's usual test images takes ten times as long.
import { readFileSync } from 'node:fs'
import { imageJson, pack, packLayer, sha256 } from '../../lab/images.ts'
import { ensurePackages, programPath } from '../../lab/install.ts'
import type { RootfsEntry } from '../../lab/rootfs.ts'

export const BUSYBOX = 'skein/busybox:1'

export interface OneLayerImage {
  readonly layer: Buffer
  readonly config: Buffer
}

/** Busybox's shell runs the other applets without links to them. */
export async function busyboxImage(more: readonly RootfsEntry[] = []): Promise<OneLayerImage> {
  await ensurePackages(['busybox-static'])
  const layer = await packLayer([
    { path: 'bin', mode: 0o755 },
    { path: 'bin/busybox', mode: 0o755, content: readFileSync(programPath('busybox') ?? '') },
    { path: 'bin/sh', mode: 0o777, target: 'busybox' },
    ...more,
  ])
  const config = { Env: ['PATH=/bin'], Cmd: ['busybox', 'sleep', '100000'], StopSignal: 'SIGKILL' }
  const json = imageJson({ tag: BUSYBOX, config }, [sha256(layer)])
  return { layer, config: Buffer.from(JSON.stringify(json)) }
}

/** Returns an archive for `docker load`. */
export function busyboxArchive({ layer, config }: OneLayerImage): Promise<Buffer> {
  const manifest = [{ Config: 'config.json', RepoTags: [BUSYBOX], Layers: ['layer.tar'] }]
  return pack([
    [{ name: 'manifest.json' }, Buffer.from(JSON.stringify(manifest))],
    [{ name: 'config.json' }, config],
    [{ name: 'layer.tar' }, layer],
  ])
}
