// Loads a bundle with the bytecode of an earlier run, because compiling takes a third of a short
// command's time. Node's own compile cache omits functions that are compiled on first use.
import {
  type Stats,
  closeSync,
  fstatSync,
  mkdirSync,
  openSync,
  readFileSync,
  statSync,
} from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { Script } from 'node:vm'
import { replaceFileSync } from '../runtime/replace-file.ts'
import { bundleName } from './frequent.ts'
import { lazyRequire } from './lazy-require.ts'

export interface LoadedBundle {
  readonly exports: unknown
  readonly isFromCache: boolean
  /** Stores the code that has been compiled so far, unless the cache is current. Never throws. */
  save(): void
}

/** Returns the path of a file in the user's cache, or undefined if there is no directory for it. */
export function userCachePath(env: NodeJS.ProcessEnv, name: string): string | undefined {
  const dir = env['XDG_CACHE_HOME'] || join(env['HOME'] ?? '', '.cache')
  return isAbsolute(dir) ? join(dir, 'skein', name) : undefined
}

/** @param command a frequent command, which has a cache of its own */
export function codeCachePath(env: NodeJS.ProcessEnv, command?: string): string | undefined {
  return userCachePath(env, command ? `cli-bytecode-${bundleName(command)}` : 'cli-bytecode')
}

/**
 * Runs a bundle, which is an ASCII file with a function of `module`, `require` and `__filename`.
 * A cache that is missing, outdated or another user's is ignored.
 */
export function loadBundle(filename: string, cachePath: string | undefined): LoadedBundle {
  // V8 compares only the length of the source.
  const { ino, size, ctimeMs } = statSync(filename)
  const key = Buffer.from(`${[process.version, process.arch, ino, size, ctimeMs].join(' ')}\n`)
  const cachedData = cachePath === undefined ? undefined : readCache(cachePath, key)
  const source = readFileSync(filename).toString('latin1')
  const script = new Script(source, { filename, ...(cachedData && { cachedData }) })
  const bundle = { exports: {} }
  script.runInThisContext()(bundle, lazyRequire(builtin), filename)
  const isFromCache = script.cachedDataRejected === false
  return {
    exports: bundle.exports,
    isFromCache,
    save() {
      if (!isFromCache && cachePath !== undefined) writeCache(cachePath, key, script)
    },
  }
}

/** A bundle contains all other modules. */
function builtin(name: string): object {
  const exports = process.getBuiltinModule(name)
  if (exports === undefined) throw new Error(`${name} is not a built-in module`)
  return exports
}

function readCache(path: string, key: Buffer): Buffer | undefined {
  try {
    const file = openSync(path, 'r')
    try {
      // The content is executed, and `sudo -E` gives root another user's home directory.
      if (!isPrivate(fstatSync(file)) || !isPrivate(statSync(dirname(path)))) return undefined
      const content = readFileSync(file)
      const data = content.subarray(key.length + 4)
      const isCurrent = content.subarray(0, key.length).equals(key)
      return isCurrent && content.readUInt32LE(key.length) === data.length ? data : undefined
    } finally {
      closeSync(file)
    }
  } catch {
    return undefined
  }
}

function writeCache(path: string, key: Buffer, script: Script): void {
  const draft = `${path}.${process.pid}`
  try {
    if (!isPrivate(nearestExisting(dirname(path)))) return
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
    const data = script.createCachedData()
    const length = Buffer.alloc(4)
    length.writeUInt32LE(data.length)
    // V8 does not verify the content, so it must be on disk before it gets its name.
    const options = { mode: 0o600, flag: 'wx', flush: true }
    replaceFileSync(path, draft, Buffer.concat([key, length, data]), options)
  } catch {
    // The disk may be full or read-only, which only makes the next command slower.
  }
}

function nearestExisting(path: string): Stats {
  return statSync(path, { throwIfNoEntry: false }) ?? nearestExisting(dirname(path))
}

/** Whether only this user can write to the file. Always false on Windows. */
function isPrivate({ uid, mode }: Stats): boolean {
  return uid === process.geteuid?.() && (mode & 0o022) === 0
}
