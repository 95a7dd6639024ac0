import { StatusError } from '../../runtime/errors.ts'
import type { Commands } from '../tools/commands.ts'

/** Password for repositories without one: their content is as accessible as their directory. */
export const OPEN_PASSWORD = 'skein'

const LOOK_MS = 120_000
const LONG_MS = 24 * 3_600_000

/**
 * Reads the environment from standard input, because command lines are visible to every user of the
 * host. $1 is the working directory.
 */
const WITH_ENVIRONMENT = 'eval "$(cat)"; cd "$1" && shift && exec "$@" </dev/null'
/** The same with discarded output, for verification. */
const READ_BACK = 'eval "$(cat)"; cd "$1" && shift && exec "$@" </dev/null >/dev/null'

export interface Snapshot {
  readonly id: string
  readonly tags: readonly string[]
}

export interface ListedSnapshot {
  readonly id: string
  /** RFC 3339. */
  readonly time: string
}

export interface BackupSummary {
  readonly snapshot: string
  readonly totalBytes: number
  readonly addedBytes: number
}

/** One restic repository. restic stores data that several backups share once. */
export class Restic {
  readonly #commands: Commands
  readonly #repository: string
  readonly #environment: string

  constructor(
    commands: Commands,
    repository: string,
    environment: Readonly<Record<string, string>>,
  ) {
    this.#commands = commands
    this.#repository = repository
    const variables = { RESTIC_PASSWORD: OPEN_PASSWORD, ...environment }
    this.#environment = Object.entries(variables)
      .map(([name, value]) => `export ${name}='${value.replaceAll("'", String.raw`'\''`)}'`)
      .join('\n')
  }

  /**
   * Creates the repository if it does not exist.
   * @throws StatusError when it cannot be opened, e.g. with a wrong password
   */
  async prepare(): Promise<void> {
    await this.#commands.run(['restic', 'version'], undefined, LOOK_MS).catch((cause: unknown) => {
      const message =
        'this node has no program restic, which makes backups; install the package restic'
      throw new StatusError('FailedPrecondition', message, { cause })
    })
    const looked = await this.#try(LOOK_MS, '/', 'cat', 'config')
    if (looked.code === 0) {
      // Removes only locks of processes that no longer run.
      await this.#try(LOOK_MS, '/', 'unlock')
      return
    }
    if (/wrong password/i.test(looked.stderr)) throw failure(looked.stderr)
    await this.#run(LOOK_MS, '/', 'init')
  }

  /** @param siblings names next to the directory, which are stored in the root of the backup too */
  async backup(
    directory: string,
    tags: readonly string[],
    siblings: readonly string[] = [],
  ): Promise<BackupSummary> {
    const marks = tags.flatMap(tag => ['--tag', tag])
    const options = ['--json', '--quiet', '--host', 'skein', '--ignore-inode', ...marks]
    const lines = await this.#run(
      LONG_MS,
      directory,
      'backup',
      ...options,
      '.',
      ...siblings.map(name => `../${name}`),
    )
    const last = lines.trim().split('\n').at(-1) ?? ''
    const summary = JSON.parse(last) as Readonly<Record<string, string | number>>
    return {
      snapshot: String(summary['snapshot_id']),
      totalBytes: Number(summary['total_bytes_processed']),
      addedBytes: Number(summary['data_added']),
    }
  }

  /** Reads a whole backup; restic checks the hash of every blob. */
  async verify(snapshot: string): Promise<void> {
    const argv = this.#argv('dump', snapshot, '/')
    const result = await this.#commands.run(
      ['sh', '-c', READ_BACK, 'sh', '/', ...argv],
      this.#environment,
      LONG_MS,
    )
    if (result.code !== 0) throw failure(`the backup cannot be read back: ${result.stderr}`)
  }

  async forget(snapshot: string): Promise<void> {
    await this.#run(LONG_MS, '/', 'forget', snapshot)
  }

  /** Deletes all but the newest backups and the data that only those used. */
  async keep(count: number): Promise<void> {
    await this.#run(
      LONG_MS,
      '/',
      'forget',
      '--group-by',
      '',
      '--keep-last',
      String(count),
      '--prune',
    )
  }

  /** The repository's backups, as restic lists them. */
  async list(): Promise<readonly ListedSnapshot[]> {
    const text = await this.#run(LOOK_MS, '/', 'snapshots', '--json', '--no-lock')
    return (JSON.parse(text) as readonly ListedSnapshot[] | null) ?? []
  }

  /** @throws StatusError NotFound when the repository has no such backup, or none at all */
  async find(snapshot: string): Promise<Snapshot> {
    const wanted = snapshot || 'latest'
    const text = await this.#run(LOOK_MS, '/', 'snapshots', '--json', wanted)
    const found = (JSON.parse(text) as readonly Partial<Snapshot>[] | null)?.at(-1)
    if (found?.id !== undefined) return { id: found.id, tags: found.tags ?? [] }
    throw new StatusError('NotFound', `${this.#repository} has no backup ${wanted}`)
  }

  async restore(snapshot: string, directory: string): Promise<void> {
    await this.#run(LONG_MS, '/', 'restore', snapshot, '--target', directory, '--verify')
  }

  #argv(...args: readonly string[]): readonly string[] {
    return ['restic', '--repo', this.#repository, '--no-cache', ...args]
  }

  #try(
    limitMs: number,
    directory: string,
    ...args: readonly string[]
  ): ReturnType<Commands['run']> {
    const argv = ['sh', '-c', WITH_ENVIRONMENT, 'sh', directory, ...this.#argv(...args)]
    return this.#commands.run(argv, this.#environment, limitMs)
  }

  async #run(limitMs: number, directory: string, ...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#try(limitMs, directory, ...args)
    if (code !== 0) throw failure(stderr)
    return stdout
  }
}

function failure(stderr: string): StatusError {
  if (stderr.includes('snapshot is empty'))
    return new StatusError(
      'FailedPrecondition',
      'it is empty, and a backup needs at least one file',
    )
  const [first = 'it failed without a word'] = stderr.split('\n').filter(line => line.trim() !== '')
  return new StatusError('Internal', `restic: ${first.replace(/^Fatal: /, '').slice(0, 500)}`)
}
