// Verifies a backup by reading from the destination. Every new file of the repository is read once,
// and older files are read again in rotation. A cached file is evicted before its turn, so that the
// cache never stands in for the destination. A ledger next to the cache records the progress.
import { createHash } from 'node:crypto'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import { tryParseJson } from '../../../runtime/json.ts'
import type { ResticCache } from './cache.ts'
import { RETRYING_DAMAGE } from './errors.ts'
import { listFiles, removeFiles } from './files.ts'
import type { ResticProcess } from './process.ts'

/** One group of files is due in each period, so a rotation takes a week. */
const GROUPS = 28
const PERIOD_MS = 6 * 3_600_000
/**
 * Reading a single pack takes a process and about this many requests. If enough packs are new, it
 * is therefore cheaper to read them all.
 */
const SINGLE_PACK_COST = 4

interface Ledger {
  /** The last period whose group was read. */
  readonly period: number
  /** IDs of the files that have been read from the destination. */
  readonly files: readonly string[]
}

/**
 * @returns a description of damage that does not affect this snapshot, or an empty string
 * @throws StatusError if the snapshot cannot be read back
 */
export async function verifySnapshot(restic: ResticProcess, snapshot: string): Promise<string> {
  let damage = ''
  try {
    if (restic.cache) {
      const hasReadAll = await verifyChanges(restic, restic.cache)
      // Reading from a directory costs no requests.
      if (hasReadAll || !restic.repository.startsWith('/')) return ''
    }
  } catch (thrown) {
    const error = toStatusError(thrown)
    if (error.reason === 'repository-damaged') damage = error.message
  }
  // Read the whole snapshot. Damage to older backups must not prevent new ones.
  const options = { discardsOutput: true, skipsCache: true, giveUpOn: RETRYING_DAMAGE }
  await restic.run(['dump', '--no-lock', snapshot, '/'], options).catch((thrown: unknown) => {
    const error = toStatusError(thrown)
    throw error.withMessage(`failed to verify the backup: ${error.message}`)
  })
  return damage
}

/** @returns whether the whole repository was read */
async function verifyChanges(restic: ResticProcess, cache: ResticCache): Promise<boolean> {
  const { fs } = cache.deps
  const period = Math.floor(restic.clock.now() / PERIOD_MS)
  const stored = tryParseJson(decodeUtf8(await fs.read(cache.ledger)))
  const ledger: Ledger = { period, files: [], ...(stored as Partial<Ledger> | undefined) }
  const verified = new Set(ledger.files)
  const length = Math.min(period - ledger.period, GROUPS)
  const due = Array.from({ length }, (_, back) => (period - back) % GROUPS)
  const packs = (await restic.run(['list', 'packs', '--no-lock'])).match(/^[\da-f]{64}$/gm) ?? []
  const added = packs.filter(id => !verified.has(id))
  const readsAll = due.length === GROUPS || added.length * SINGLE_PACK_COST >= packs.length

  const evicted = (await listFiles(restic, cache.metadata)).filter(
    ({ id }) => readsAll || !verified.has(id) || due.includes(groupOf(id)),
  )
  await removeFiles(restic, evicted)
  // Each check downloads the evicted metadata, and finds missing and truncated packs.
  if (readsAll) await check(restic, '--read-data')
  else if (due.length === 0) await check(restic)
  else for (const group of due) await check(restic, `--read-data-subset=${group + 1}/${GROUPS}`)

  const cached = new Set((await listFiles(restic, cache.metadata)).map(({ id }) => id))
  const unread = added.filter(id => !readsAll && !cached.has(id) && !due.includes(groupOf(id)))
  for (const id of unread) await readPack(restic, id)
  const files = [...new Set([...packs, ...cached])]
  await fs.write(cache.ledger, JSON.stringify({ period, files } satisfies Ledger))
  return readsAll
}

/** Matches the way in which `--read-data-subset` divides the packs. */
function groupOf(id: string): number {
  return Number.parseInt(id.slice(0, 2), 16) % GROUPS
}

async function check(restic: ResticProcess, ...flags: readonly string[]): Promise<void> {
  await restic.run(['check', '--no-lock', '--with-cache', ...flags], { giveUpOn: RETRYING_DAMAGE })
}

async function readPack(restic: ResticProcess, id: string): Promise<void> {
  const hash = createHash('sha256')
  const onOutput = (chunk: Buffer): void => void hash.update(chunk)
  await restic.run(['cat', 'pack', id, '--no-lock'], { onOutput, giveUpOn: RETRYING_DAMAGE })
  if (hash.digest('hex') === id) return
  const message = `pack ${id.slice(0, 8)} does not match its checksum`
  throw new StatusError('Internal', message, { reason: 'repository-damaged' })
}
