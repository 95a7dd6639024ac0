// The final pass of a backup runs while containers are suspended, so it must not wait for the
// destination. It writes to a local staging repository, which has the destination's master key and
// cached metadata but none of its file contents. restic therefore stores only what the destination
// lacks. The snapshot is uploaded after the containers have resumed.
import { sleep } from '../../../runtime/clock.ts'
import { messageOf } from '../../../runtime/errors.ts'
import type { ResticCache } from './cache.ts'
import { RETRYING_DAMAGE } from './errors.ts'
import { runLocking } from './locks.ts'
import { type MasterKey, repositoryWithKey } from './new-repository.ts'
import { REQUEST_MS, type ResticProcess } from './process.ts'

const SPACE_CHECK_MS = 500
/** Hard-links the files of the cache $1 into the repository $2. */
const LINK_METADATA = `cd "$1"/*/ && mkdir "$2/index" "$2/snapshots" "$2/locks" &&
cp -al data "$2/" && for kind in index snapshots; do
  find "$kind" -type f ! -name '*[!0-9a-f]*' -exec ln -t "$2/$kind" {} + || exit
done`

export class StagingRepository {
  readonly #destination: ResticProcess
  readonly #cache: ResticCache
  /** Never stored, so a staging repository that a crash leaves behind does not expose the key. */
  readonly #password: string

  constructor(destination: ResticProcess, cache: ResticCache) {
    this.#destination = destination
    this.#cache = cache
    this.#password = Buffer.from(cache.deps.random.bytes(32)).toString('hex')
  }

  /** Creates the repository after the first pass. Returns undefined if that is not possible. */
  async create(): Promise<this | undefined> {
    const restic = this.#destination
    const { deps, metadata, staging } = this.#cache
    try {
      // Load every tree into the cache. The final pass may refer to any tree that the index lists.
      await restic.run(['stats', '--mode=raw-data', '--no-lock'], { giveUpOn: RETRYING_DAMAGE })
      const cat = async (what: string): Promise<unknown> =>
        JSON.parse(await restic.run(['cat', what, '--no-lock'], { limitMs: REQUEST_MS }))
      const [key, config] = [(await cat('masterkey')) as MasterKey, (await cat('config')) as object]
      const { files } = repositoryWithKey(deps.random, this.#password, key, config)
      await deps.fs.remove(staging)
      for (const [name, content] of files) await deps.fs.write(`${staging}/${name}`, content)
      await restic.script('linking the cache', LINK_METADATA, [metadata, staging])
      return this
    } catch (error) {
      return this.#abandon(error)
    }
  }

  /**
   * Runs a backup pass against this repository.
   * @returns undefined if the pass must write to the destination instead, for example because the
   * changes do not fit on the node's disk
   */
  async write<T>(pass: (restic: ResticProcess) => Promise<T>): Promise<T | undefined> {
    const ended = new AbortController()
    const watching = this.#untilFull(ended.signal).then(
      () => ended.abort(),
      () => undefined,
    )
    const environment = { RESTIC_PASSWORD: this.#password }
    try {
      return await pass(this.#destination.local(this.#cache.staging, environment, ended.signal))
    } catch (error) {
      return await this.#abandon(ended.signal.aborted ? new Error('the disk is too full') : error)
    } finally {
      ended.abort()
      await watching
    }
  }

  /** Copies a snapshot to the destination, where it gets a new ID. */
  async upload(snapshot: string): Promise<void> {
    const copy = ['copy', '--quiet', '--no-lock', '--from-repo', this.#cache.staging, snapshot]
    const environment = { RESTIC_FROM_PASSWORD: this.#password }
    const options = { environment, giveUpOn: RETRYING_DAMAGE }
    this.#destination.outputOf(await runLocking(this.#destination, copy, options))
  }

  async #untilFull(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && (await this.#cache.hasSpace()))
      await sleep(this.#destination.clock, SPACE_CHECK_MS, signal)
  }

  async #abandon(error: unknown): Promise<undefined> {
    if (this.#destination.signal.aborted) throw error
    const { deps, staging } = this.#cache
    deps.log.warn('cannot stage a backup locally, so containers stay suspended during its upload', {
      error: messageOf(error),
    })
    await deps.fs.remove(staging)
  }
}
