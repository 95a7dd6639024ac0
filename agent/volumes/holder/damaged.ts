// Sets damaged repositories aside, and replaces them with the backups that are still intact. Each
// damaged copy is stored in `<volume id>.damaged-<time>`, together with its report.
import type { RepositoryDamage, VolumeSnapshot } from '../../../proto/index.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import type { Fs } from '../../../runtime/fs.ts'
import { tryParseJson } from '../../../runtime/json.ts'
import { UNUSED_BACKUP_DAYS } from '../../../services/backup/holders.ts'
import { SET_TAG } from '../restic/history.ts'
import { listFiles } from '../restic/files.ts'
import type { ResticDeps, ResticProcess } from '../restic/process.ts'
import { isVerified, parseSnapshots, tagValue, TORN_TAG } from '../restic/snapshots.ts'
import { LINK_FILES, salvage } from './salvage.ts'

const NAME = /^([\w-]+)\.damaged-(\d+)$/
const REPORT_FILE = 'damage.json'
/** Exists once a later backup has been used to complete the lost snapshots. */
const RETRIED_FILE = 'retried'

type Deps = ResticDeps & { readonly fs: Fs; readonly heldDir: string }

export class DamagedCopies {
  readonly #deps: Deps

  constructor(deps: Deps) {
    this.#deps = deps
  }

  /** Repairs a repository. If nothing can be read from it, it no longer exists afterwards. */
  async setAside(restic: ResticProcess, volumeId: string, scratch: string): Promise<void> {
    const { fs, clock, heldDir } = this.#deps
    const from = restic.repository
    const snapshots = (await listFiles(restic, `${from}/snapshots`)).map(({ id }) => id)
    const good = await salvage(fs, restic, { from, snapshots, scratch })
    const newest = good ? await newestIn(restic.local(good.directory)) : null
    const atMs = clock.now()
    const path = `${heldDir}/${volumeId}.damaged-${atMs}`
    const report: RepositoryDamage = { volumeId, atMs, path, lost: good?.lost ?? snapshots, newest }
    await restic.script('setting backups aside', LINK_FILES, [from, path])
    await fs.write(`${path}/${REPORT_FILE}`, JSON.stringify(report))
    await (good ? good.apply() : fs.remove(from))
  }

  /**
   * Tries once more to recover the lost snapshots after the next backup, which has stored the
   * damaged data again if the volume still contains it.
   */
  async retryLost(restic: ResticProcess, volumeId: string, scratch: string): Promise<void> {
    const { fs } = this.#deps
    const damage = (await this.reports(volumeId)).at(-1)
    if (!damage?.lost.length || (await fs.read(`${damage.path}/${RETRIED_FILE}`))) return
    const { path: from, lost, newest } = damage
    const keys = async (directory: string): Promise<string> =>
      (await fs.list(`${directory}/keys`)).join()
    if ((await keys(from)) !== (await keys(restic.repository))) return
    const present = await snapshotsIn(restic)
    const earlier = await snapshotsIn(restic.local(from), lost).catch(() => [])
    const lastMs = Math.max(newest?.atMs ?? 0, ...earlier.map(({ atMs }) => atMs))
    if (!present.some(({ atMs }) => atMs > lastMs)) return
    await fs.write(`${from}/${RETRIED_FILE}`, '')
    // Another holder may have supplied a snapshot, under a different ID.
    const snapshots = earlier.flatMap(({ id, atMs }) =>
      present.some(each => each.atMs === atMs) ? [] : id,
    )
    if (snapshots.length > 0)
      await (await salvage(fs, restic, { from, snapshots, scratch }))?.apply()
  }

  /** Returns the reports of one volume or of all volumes, oldest first. */
  async reports(volumeId?: string): Promise<readonly RepositoryDamage[]> {
    const { fs, heldDir } = this.#deps
    const reports: RepositoryDamage[] = []
    for (const name of await fs.list(heldDir)) {
      const id = NAME.exec(name)?.[1]
      if (id === undefined || id !== (volumeId ?? id)) continue
      const stored = await fs.read(`${heldDir}/${name}/${REPORT_FILE}`)
      const report = tryParseJson(decodeUtf8(stored))
      if (report) reports.push(report as RepositoryDamage)
    }
    return reports.sort((a, b) => a.atMs - b.atMs)
  }

  async removeExpired(): Promise<void> {
    const { fs, clock, heldDir } = this.#deps
    for (const name of await fs.list(heldDir))
      if (clock.now() - Number(NAME.exec(name)?.[2]) >= UNUSED_BACKUP_DAYS * 24 * 3_600_000)
        await fs.remove(`${heldDir}/${name}`)
  }
}

async function newestIn(restic: ResticProcess): Promise<VolumeSnapshot | null> {
  return (await snapshotsIn(restic)).at(-1) ?? null
}

async function snapshotsIn(
  restic: ResticProcess,
  ids: readonly string[] = [],
): Promise<readonly VolumeSnapshot[]> {
  return parseSnapshots(await restic.run(['snapshots', '--json', '--no-lock', ...ids]))
    .filter(isVerified)
    .map(({ id, time, tags }) => ({
      id,
      atMs: Date.parse(time),
      setId: tagValue(tags, SET_TAG) ?? '',
      ...(tags.includes(TORN_TAG) && { torn: true }),
    }))
}
