// Gives a recreated container the files that were copied into the first one before it started.
import { buffer } from 'node:stream/consumers'
import tar from 'tar-stream'
import type { Task, Upload } from '../../proto/index.ts'
import { isWithin, normalPath } from '../../services/model/host-path.ts'
import type { EngineAdapter } from '../executor/docker/adapter.ts'
import { configOf } from './body.ts'

/** Skips mounts that outlive the container, because their files may have changed since. */
export async function repeatUploads(
  adapter: Pick<EngineAdapter, 'inspect' | 'extract'>,
  task: Task,
  id: string,
): Promise<void> {
  const uploads = task.engine?.uploads?.archives ?? []
  if (uploads.length === 0) return
  const host = JSON.stringify(configOf(task)['HostConfig'] ?? {})
  const isNewVolume = (name: string): boolean =>
    /^[0-9a-f]{64}$/.test(name) && !host.includes(name) && !host.includes('"VolumesFrom":["')
  const kept = ((await adapter.inspect(id))?.Mounts ?? [])
    .filter(({ Name = '' }) => !isNewVolume(Name))
    .map(({ Destination }) => normalPath(Destination))
  for (const upload of uploads) {
    const archive = await entriesOutside(upload, kept)
    const query = { path: upload.path, ...(upload.copyOwner && { copyUIDGID: true }) }
    if (archive) await adapter.extract(id, query, archive)
  }
}

async function entriesOutside(
  upload: Upload,
  directories: readonly string[],
): Promise<Buffer | undefined> {
  const [entries, pack] = [tar.extract(), tar.pack()]
  const packed = buffer(pack)
  let isEmpty = true
  entries.end(Buffer.from(upload.tar))
  for await (const entry of entries) {
    const data = await buffer(entry)
    const path = normalPath(`${upload.path}/${entry.header.name}`)
    if (directories.some(directory => isWithin(path, directory))) continue
    pack.entry(entry.header, data)
    isEmpty = false
  }
  pack.finalize()
  return isEmpty ? undefined : packed
}
