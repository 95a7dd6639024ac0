// Discovers the host's GPUs from their drivers' files, so that each GPU can be reserved for a
// single task.
import type { GenericResource } from '../../proto/index.ts'
import { decodeUtf8 } from '../../runtime/decode.ts'
import type { Fs } from '../../runtime/fs.ts'
import { GPU_KIND } from '../../services/resource/demand.ts'

/**
 * Resource kind for AMD and Intel GPUs. To use these GPUs, a container needs only the DRM render
 * node.
 */
export const RENDER_KIND = 'dri'

const NVIDIA_DIR = '/proc/driver/nvidia/gpus'
const DRM_DIR = '/sys/class/drm'
/** PCI vendor IDs of AMD and Intel. */
const RENDER_VENDORS = ['0x1002', '0x8086']

/**
 * Finds the host's GPUs. NVIDIA GPUs have the kind `gpu` and are identified by the UUIDs that the
 * container toolkit expects. AMD and Intel GPUs have the kind `dri` and are identified by the path
 * of their render node. Unreadable devices are omitted.
 */
export async function findDevices(fs: Fs): Promise<readonly GenericResource[]> {
  const found = [
    { kind: GPU_KIND, count: 0, names: await nvidia(fs) },
    { kind: RENDER_KIND, count: 0, names: await renderNodes(fs) },
  ]
  return found.filter(({ names }) => names.length > 0)
}

/**
 * Merges resource lists by kind. An entry in a later list replaces earlier entries of the same
 * kind.
 */
export function mergeGeneric(
  ...lists: readonly (readonly GenericResource[])[]
): readonly GenericResource[] {
  return [...new Map(lists.flat().map(entry => [entry.kind, entry])).values()]
}

async function nvidia(fs: Fs): Promise<string[]> {
  const uuids: string[] = []
  for (const slot of await names(fs, NVIDIA_DIR)) {
    const text = await read(fs, `${NVIDIA_DIR}/${slot}/information`)
    const [, uuid = ''] = /^GPU UUID:\s*(GPU-[0-9a-f-]+)\s*$/im.exec(text) ?? []
    if (uuid !== '') uuids.push(uuid)
  }
  return uuids
}

async function renderNodes(fs: Fs): Promise<string[]> {
  const paths: string[] = []
  for (const name of await names(fs, DRM_DIR)) {
    if (!/^renderD\d+$/.test(name)) continue
    const vendor = (await read(fs, `${DRM_DIR}/${name}/device/vendor`)).trim().toLowerCase()
    if (RENDER_VENDORS.includes(vendor)) paths.push(`/dev/dri/${name}`)
  }
  return paths
}

async function names(fs: Fs, directory: string): Promise<readonly string[]> {
  const listed: readonly string[] = await fs.list(directory).catch(() => [])
  return listed.toSorted()
}

async function read(fs: Fs, path: string): Promise<string> {
  return decodeUtf8(await fs.read(path).catch(() => undefined))
}
