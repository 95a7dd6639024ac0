// A remark is a warning that stays true for as long as a setting stays in the file. A deploy shows
// it when it first appears, and later deploys only count it.
import { hash } from 'node:crypto'

export interface Remark {
  /** Identifies the remark across deploys, even if its setting moves to another line. */
  readonly id: string
  readonly text: string
}

const ID_LENGTH = 12

export function remarkId(message: string): string {
  return hash('sha256', message, 'base64url').slice(0, ID_LENGTH)
}

export function isRemarkId(id: string): boolean {
  return id.length === ID_LENGTH
}
