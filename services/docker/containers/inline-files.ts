// Finds Compose's inline secrets and configs in a container from 0.4, which did not store them.
import { posix } from 'node:path'
import type { Task } from '../../../proto/index.ts'
import { asObject, tryParseJson } from '../../../runtime/json.ts'
import { isWithin, normalPath } from '../../data/host-path.ts'
import { fromBody } from './run-body.ts'
import { runTargets } from './run-mounts.ts'

/** Each file takes one request to the engine. */
export const FILES_MAX = 200
/** Allows for a client with a wrong clock. */
const SKEW_MS = 3_600_000

export interface ContainerLayer {
  readonly createdAtMs: number
  /** The engine's list of changed paths. */
  readonly changes: unknown
  /** Returns the engine's X-Docker-Container-Path-Stat header, or undefined if the path is gone. */
  stat(path: string): Promise<string | undefined>
}

/** Describes what the container would lose, or returns '' if it has no inline files. */
export async function inlineFileLoss(task: Task, layer: ContainerLayer): Promise<string> {
  const files = ownFiles(layer.changes, task)
  if (files.length > FILES_MAX) return 'may lose files'
  for (const path of files) {
    const stat = await layer.stat(path)
    if (stat === '') return `may lose ${path}`
    if (stat && isFromCompose(stat, layer.createdAtMs)) return `would lose ${path}`
  }
  return ''
}

/** Omits parent directories, mount points and Python's numerous cache files. */
export function ownFiles(changes: unknown, { engine }: Task): readonly string[] {
  const paths = Array.isArray(changes) ? changes.map(each => String(asObject(each)['Path'])) : []
  const parents = new Set(paths.map(path => posix.dirname(path)))
  const mounts = fromBody(engine?.config, [], runTargets).map(normalPath)
  return paths
    .filter(path => !parents.has(path) && !path.endsWith('.pyc'))
    .filter(path => !mounts.some(target => isWithin(path, target)))
}

/**
 * Compose dates a file when it creates the container, and Go's archive/tar rounds that to a second.
 * The files that a program writes have nanoseconds.
 */
function isFromCompose(stat: string, createdAtMs: number): boolean {
  const mtime = String(asObject(tryParseJson(Buffer.from(stat, 'base64').toString()))['mtime'])
  return !mtime.includes('.') && Math.abs(Date.parse(mtime) - createdAtMs) < SKEW_MS
}
