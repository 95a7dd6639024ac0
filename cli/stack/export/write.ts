// Writes an exported project, with the files and images that the nodes store.
import type { IncomingMessage } from 'node:http'
import { hasCode, messageOf } from '../../../runtime/errors.ts'
import type { StandaloneProject } from '../../../services/compose/standalone/project.ts'
import { BUNDLES_ROUTE, bundleKey } from '../../../services/project/bundle-transfer.ts'
import type { Api } from '../../connection.ts'
import { unpackProjectFiles } from './bundle.ts'
import type { ProjectDirectory } from './directory.ts'

/** What the user has to provide, as a description by path. */
export type MissingContent = ReadonlyMap<string, string>

export async function writeProjectFiles(
  api: Pick<Api, 'docker'>,
  { stack, files, images }: StandaloneProject,
  directory: ProjectDirectory,
  withImages: boolean,
): Promise<MissingContent> {
  const missing = new Map([...files.supplied].map(([path, { content }]) => [path, content]))
  const download = async (
    url: string,
    path: string,
    what: string,
  ): Promise<IncomingMessage | undefined> => {
    try {
      return await api.docker('GET', url)
    } catch (error) {
      if (!hasCode(error, 'PermissionDenied', 'NotFound')) throw error
      missing.set(path, `${what} (${messageOf(error)})`)
      return undefined
    }
  }
  for (const entry of files.entries) {
    const { path } = entry
    if (entry.kind === 'file') await directory.addFile(path, [entry.data], entry.owner)
    if (entry.kind === 'directory') await directory.addDirectory(path, entry.owner)
    if (entry.kind === 'link') await directory.addLink(path, entry.target)
    if (entry.kind !== 'bundle') continue
    const url = BUNDLES_ROUTE + bundleKey(stack, entry.hash)
    const records = await download(url, path, 'project files')
    if (records) await unpackProjectFiles(records, entry.hash, directory, path)
  }
  // A mount point must not stand in for something that the user has to provide.
  const isMissing = (path: string): boolean =>
    [...missing.keys()].some(other => `${path}/`.startsWith(`${other}/`))
  for (const entry of files.entries)
    if (entry.kind === 'mount point' && !isMissing(entry.path))
      await directory.addMountPoint(entry.path, entry.isFile)
  for (const { id, name, path } of new Map(images.map(each => [each.path, each])).values()) {
    const what = `the output of "docker save" for the built image ${name}`
    if (!withImages) missing.set(path, what)
    const archive = withImages && (await download(`/images/${id}/get`, path, what))
    if (archive) await directory.addFile(path, archive)
  }
  for (const path of missing.keys())
    await directory.addDirectory(path.slice(0, path.lastIndexOf('/')))
  return missing
}
