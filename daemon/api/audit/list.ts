import { type FileHandle, open } from 'node:fs/promises'
import type { Store } from '../../../manager/state/store/types.ts'
import { make } from '../../../proto/codec.ts'
import { type AuditEntry, type ListAuditRequest, v1 } from '../../../proto/index.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import { auditDir, currentFile, rotatedFile } from './file.ts'
import { ignoreErrors } from '../../../runtime/fs.ts'

interface PeerManagers {
  readonly store: Store
  /** This manager's address, as host:port. */
  readonly self: string
  readonly ask: (address: string, query: ListAuditRequest) => Promise<readonly AuditEntry[]>
}

const LIMIT = 1_000

const BLOCK_BYTES = 64 * 1024
const NEWLINE = 0x0a

/**
 * Returns the newest matching entries, oldest first. They come from this manager or, with `all`,
 * from every manager that responds.
 */
export async function listAudit(
  dataDir: string,
  query: ListAuditRequest,
  { store, self, ask }: PeerManagers,
): Promise<{ entries: AuditEntry[]; silent: string[] }> {
  const limit = Math.min(query.limit || LIMIT, LIMIT)
  const managers = query.all
    ? store
        .view(tx => tx.list('node'))
        .filter(({ manager }) => manager !== null && manager.address !== self)
    : []
  const unresponsive: string[] = []
  const requests = managers.map(async ({ id, manager, description }) => {
    try {
      return await ask(manager?.address ?? '', query)
    } catch {
      unresponsive.push(nodeName({ id, description }))
      return []
    }
  })
  const found = await Promise.all([read(auditDir(dataDir), query, limit), ...requests])
  const entries = found.flat().toSorted((a, b) => a.atMs - b.atMs)
  return { entries: entries.slice(-limit), silent: unresponsive }
}

/**
 * Reads the log backwards until `limit` entries are found or the entries are older than the
 * requested time.
 */
async function read(dir: string, query: ListAuditRequest, limit: number): Promise<AuditEntry[]> {
  const found: AuditEntry[] = []
  const mayMatch = prefilter(query)
  for await (const block of blocksFromEnd([currentFile(dir), rotatedFile(dir)])) {
    const lines = mayMatch(block) ? block.split('\n') : []
    for (const line of lines.filter(Boolean).toReversed()) {
      const entry = mayMatch(line) && !isOlder(line, query.sinceMs) ? parsed(line) : undefined
      if (entry && matches(entry, query) && found.push(entry) === limit) return found.toReversed()
    }
    if (isOlder(block, query.sinceMs)) break
  }
  return found.toReversed()
}

/** Returns a fast predicate for skipping non-matching lines without parsing them. */
function prefilter({ who, refused }: ListAuditRequest): (text: string) => boolean {
  // A name that contains any other character can be escaped in more than one way in JSON, so such
  // names are not prefiltered.
  const user = /^[\w.@+ -]+$/.test(who) ? `"who":"${who}"` : ''
  return text => text.includes(user) && (!refused || /"outcome":"(?!ok")/.test(text))
}

/**
 * Whether no entry in `text` is newer than `sinceMs`. Checks every entry, because the clock may
 * have been set back between entries.
 */
function isOlder(text: string, sinceMs: number): boolean {
  const times = text.matchAll(/^\{"atMs":(\d+)/gm)
  for (const [, atMs] of times) if (Number(atMs) > sinceMs) return false
  return text.includes('"atMs":')
}

/**
 * Parses one log line. A crash can leave a partial line, and missing fields get their defaults.
 */
function parsed(line: string): AuditEntry | undefined {
  try {
    return make(v1.AuditEntry, JSON.parse(line) as AuditEntry)
  } catch {
    return undefined
  }
}

function matches(entry: AuditEntry, { sinceMs, who, refused }: ListAuditRequest): boolean {
  return (
    entry.atMs > sinceMs &&
    (who === '' || entry.who === who) &&
    !(refused && entry.outcome === 'ok')
  )
}

/** Reads each file backwards, in blocks of whole lines. Missing files are skipped. */
async function* blocksFromEnd(paths: readonly string[]): AsyncGenerator<string> {
  const seen = new Set<number>()
  for (const path of paths) {
    await using file = await open(path).catch(ignoreErrors('ENOENT'))
    if (!file) continue
    const { size, ino } = await file.stat()
    // Skip a file that has already been read, because log rotation may have renamed it in the
    // meantime.
    if (!seen.has(ino)) yield* blocksOf(file, size)
    seen.add(ino)
  }
}

async function* blocksOf(file: FileHandle, size: number): AsyncGenerator<string> {
  /** Holds the tail of a line that begins in an earlier block of the file. */
  let rest = Buffer.alloc(0)
  for (let end = size; end > 0; end -= BLOCK_BYTES) {
    const start = Math.max(0, end - BLOCK_BYTES)
    const { buffer } = await file.read(Buffer.alloc(end - start), 0, end - start, start)
    const bytes = Buffer.concat([buffer, rest])
    const first = start === 0 ? 0 : bytes.indexOf(NEWLINE)
    // Entries are shorter than a block, so a block without a newline is corrupt.
    rest = bytes.subarray(0, Math.max(0, first))
    if (first >= 0) yield bytes.toString('utf8', first)
  }
}
