import { readdirSync, statSync } from 'node:fs'
import type { FoundPath } from '../services/compose/stack.ts'

/** Reads what is at a path, following links. What cannot be read is `other`. */
export function findPath(path: string): FoundPath | undefined {
  try {
    const found = statSync(path)
    if (found.isDirectory()) return { kind: 'folder', names: readdirSync(path).toSorted() }
    if (!found.isFile()) return { kind: 'other' }
    return { kind: 'file', sizeBytes: found.size, mode: found.mode, uid: found.uid, gid: found.gid }
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EACCES' ? { kind: 'other' } : undefined
  }
}
