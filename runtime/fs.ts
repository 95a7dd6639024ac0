import * as fs from 'node:fs/promises'
import { dirname } from 'node:path'
import pLimit from 'p-limit'
import { replaceFile } from './replace-file.ts'

/**
 * Provides access to small files, which are read and written as a whole. After a crash, a file
 * contains either its old or its new content.
 */
export interface Fs {
  /** @returns undefined if the file does not exist */
  read(path: string): Promise<Uint8Array | undefined>
  /**
   * Writes a temporary file, syncs it, renames it to `path` and syncs the directory. Creates
   * missing directories.
   */
  write(path: string, data: Uint8Array | string, mode?: number): Promise<void>
  /**
   * Lists the names of a directory's entries. Returns an empty list if the directory does not
   * exist.
   */
  list(path: string): Promise<readonly string[]>
  /** Removes a file or a whole directory. Does nothing if the path does not exist. */
  remove(path: string): Promise<void>
}

let writes = 0
/**
 * A flush occupies one of the daemon's eight I/O threads (see deploy/skein). On a slow disk, a
 * burst of flushes must leave threads for the Raft log and the readiness checks.
 */
const limitFlushes = pLimit(4)

export const systemFs: Fs = {
  read: path => fs.readFile(path).catch(ignoreErrors('ENOENT')),

  async write(path, data, mode = 0o600) {
    // Use a unique temporary name, so that concurrent writers do not collide. The counter resets
    // when the process restarts, so names may then be reused.
    const temporary = `${path}.${++writes}.tmp`
    await replaceFile(path, temporary, async () => {
      await using file = await openNew(temporary, mode)
      await file.writeFile(data)
      await limitFlushes(() => file.sync())
    })
    await syncDirectory(dirname(path))
  },

  list: async path => (await fs.readdir(path).catch(ignoreErrors('ENOENT'))) ?? [],

  remove: path => fs.rm(path, { recursive: true, force: true }),
}

async function openNew(path: string, mode: number): Promise<fs.FileHandle> {
  const file = await fs.open(path, 'w', mode).catch(ignoreErrors('ENOENT'))
  if (file) return file
  await fs.mkdir(dirname(path), { recursive: true, mode: 0o700 })
  return fs.open(path, 'w', mode)
}

/** The most recent running or queued sync of each directory. */
const syncs = new Map<string, { hasBegun: boolean; readonly ended: Promise<void> }>()

/** Syncs a directory. All calls made during a running sync are batched into the next sync. */
function syncDirectory(path: string): Promise<void> {
  const last = syncs.get(path)
  if (last && !last.hasBegun) return last.ended
  const sync = async (): Promise<void> => {
    await last?.ended.catch(() => undefined)
    next.hasBegun = true
    try {
      await flushDirectory(path)
    } finally {
      if (syncs.get(path) === next) syncs.delete(path)
    }
  }
  const next = { hasBegun: last === undefined, ended: Promise.resolve() }
  syncs.set(path, next)
  next.ended = sync()
  return next.ended
}

/** Flushes a directory's entries to disk. */
export async function flushDirectory(path: string): Promise<void> {
  await using directory = await fs.open(path, 'r')
  await limitFlushes(() => directory.sync())
}

/**
 * Returns a `catch` handler that ignores system errors with one of `codes` and rethrows all others.
 */
export function ignoreErrors(
  ...codes: readonly string[]
): (error: NodeJS.ErrnoException) => undefined {
  return error => {
    if (!codes.includes(error.code ?? '')) throw error
    return undefined
  }
}

/**
 * An in-memory file system. As with `systemFs`, a write is durable once its promise has resolved.
 */
export class MemoryFs implements Fs {
  readonly files = new Map<string, Uint8Array>()

  async read(path: string): Promise<Uint8Array | undefined> {
    return this.files.get(path)
  }

  async write(path: string, data: Uint8Array | string): Promise<void> {
    this.files.set(path, typeof data === 'string' ? new TextEncoder().encode(data) : data.slice())
  }

  async list(path: string): Promise<readonly string[]> {
    const prefix = path.endsWith('/') ? path : `${path}/`
    const names = [...this.files.keys()].filter(name => name.startsWith(prefix))
    return [...new Set(names.map(name => name.slice(prefix.length).split('/')[0] ?? ''))]
  }

  async remove(path: string): Promise<void> {
    for (const name of this.files.keys()) {
      if (name === path || name.startsWith(`${path}/`)) this.files.delete(name)
    }
  }
}
