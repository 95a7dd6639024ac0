import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { type Commands, hostCommands } from '../../../../agent/tools/commands.ts'
import type { ResticBackupSummary } from '../../../../agent/volumes/restic/read.ts'
import { Restic } from '../../../../agent/volumes/restic/restic.ts'
import { type Clock, systemClock } from '../../../../runtime/clock.ts'
import { cheapRepository, diskDirectory } from '../../../support/restic.ts'

interface Overrides {
  readonly repository?: string
  readonly environment?: Readonly<Record<string, string>>
  readonly commands?: Commands
  readonly clusterId?: string
  readonly clock?: Clock
  readonly signal?: AbortSignal
}

/** Test fixture: a directory that contains one file, and a restic repository to back it up to. */
export class Fixture {
  readonly root: string
  readonly data: string
  readonly repository: string
  readonly addLock: (lock: object) => void

  constructor(t: Test) {
    this.root = diskDirectory(t)
    this.data = join(this.root, 'data')
    this.repository = join(this.root, 'repository')
    mkdirSync(this.data)
    this.write('file', 'first')
    this.addLock = cheapRepository(this.repository)
  }

  write(name: string, content: string | Buffer): string {
    writeFileSync(join(this.data, name), content)
    return join(this.data, name)
  }

  restic(overrides: Overrides = {}): Restic {
    const { commands = hostCommands, clock = systemClock, environment = {} } = overrides
    const { repository = this.repository, signal = new AbortController().signal } = overrides
    return new Restic({ ...overrides, commands, clock }, { repository, environment }, signal)
  }

  async backup(restic = this.restic(), keep = 0, snapshot = ''): Promise<ResticBackupSummary> {
    return restic.commit(await restic.read(this.data, { tags: [] }), { keep, snapshot })
  }

  /** @returns a new directory with the backup's content */
  async restored(snapshot = '', restic = this.restic()): Promise<string> {
    const target = mkdtempSync(join(this.root, 'restored-'))
    await restic.restore(await restic.find(snapshot), target)
    return target
  }

  async restoredText(name: string): Promise<string> {
    return readFileSync(join(await this.restored(), name), 'utf8')
  }
}

/** Runs commands as root, but without the capabilities that bypass file permissions. */
export const unprivileged: Commands = {
  run: (argv, ...rest) =>
    hostCommands.run(
      ['setpriv', '--bounding-set', '-dac_override,-dac_read_search', ...argv],
      ...rest,
    ),
}
