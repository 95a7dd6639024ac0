// Gives a recreated container the files that were copied into the first one before it started.
import { posix } from 'node:path'
import { buffer } from 'node:stream/consumers'
import tar from 'tar-stream'
import type { Task, Upload } from '../../proto/index.ts'
import { isWithin, normalPath } from '../../services/data/host-path.ts'
import type { EngineAdapter } from '../executor/docker/adapter.ts'
import { configOf } from './body.ts'

/** The kernel's limit for one lookup. */
const LINKS_MAX = 40

/** Skips mounts that outlive the container, because their files may have changed since. */
export async function repeatUploads(
  adapter: Pick<EngineAdapter, 'inspect' | 'extract' | 'linkTarget'>,
  task: Task,
  id: string,
): Promise<void> {
  const uploads = task.engine?.uploads?.archives ?? []
  if (uploads.length === 0) return
  const host = JSON.stringify(configOf(task)['HostConfig'] ?? {})
  const isNewVolume = (name: string): boolean =>
    /^[0-9a-f]{64}$/.test(name) && !host.includes(name) && !host.includes('"VolumesFrom":["')
  const targets = ((await adapter.inspect(id))?.Mounts ?? [])
    .filter(({ Name = '' }) => !isNewVolume(Name))
    .map(({ Destination }) => normalPath(Destination))
  const links = new ContainerLinks(path => adapter.linkTarget(id, path))
  const kept: string[] = []
  for (const target of targets) kept.push(await links.resolve(target))
  for (const upload of uploads) {
    const archive = await entriesOutside(upload, kept, links)
    const query = { path: upload.path, ...(upload.copyOwner && { copyUIDGID: true }) }
    if (archive) await adapter.extract(id, query, archive)
  }
}

async function entriesOutside(
  upload: Upload,
  directories: readonly string[],
  links: ContainerLinks,
): Promise<Buffer | undefined> {
  const base = await links.resolve(upload.path)
  const [entries, pack] = [tar.extract(), tar.pack()]
  const packed = buffer(pack)
  let isEmpty = true
  entries.end(Buffer.from(upload.tar))
  for await (const entry of entries) {
    const data = await buffer(entry)
    const { name, type, linkname } = entry.header
    // The engine follows links in the parent directories, but replaces the entry itself.
    const named = posix.join(base, name)
    const path = posix.join(await links.resolve(posix.dirname(named)), posix.basename(named))
    if (directories.some(directory => isWithin(path, directory))) continue
    links.replace(path, type === 'symlink' ? (linkname ?? '') : '')
    pack.entry(entry.header, data)
    isEmpty = false
  }
  pack.finalize()
  return isEmpty ? undefined : packed
}

/** The symbolic links of a container, including those that the uploads are about to change. */
class ContainerLinks {
  readonly #read: (path: string) => Promise<string>
  readonly #targets = new Map<string, string>([['/', '']])

  constructor(read: (path: string) => Promise<string>) {
    this.#read = read
  }

  /** @param target '' if the path is not a link */
  replace(path: string, target: string): void {
    this.#targets.set(path, target)
  }

  async resolve(path: string): Promise<string> {
    const rest = path.split('/')
    let done = '/'
    for (let followed = 0; rest.length > 0;) {
      const next = posix.join(done, rest.shift() ?? '')
      const target = this.#targets.get(next) ?? (await this.#read(next))
      this.#targets.set(next, target)
      if (target === '' || ++followed > LINKS_MAX) done = next
      else {
        rest.unshift(...target.split('/'))
        if (target.startsWith('/')) done = '/'
      }
    }
    return done
  }
}
