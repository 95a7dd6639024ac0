// The state of one volume during a backup.
import type { BackupOrder, KnownRepository, VolumeBackup } from '../../../proto/index.ts'
import { StatusError, toStatusError } from '../../../runtime/errors.ts'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import type { ResticCache } from '../restic/cache.ts'
import type { ReadOptions, UnverifiedSnapshot } from '../restic/read.ts'
import type { Restic } from '../restic/restic.ts'
import type { SpaceDeps } from '../space.ts'
import { allFinished, type SuspensionDeps } from '../suspension.ts'
import type { TransferDeps } from '../transfer.ts'

export type CaptureDeps = TransferDeps & SuspensionDeps & Pick<SpaceDeps, 'diskSettings'>

/** A volume whose backup repository has been opened. */
export interface OpenedVolume {
  readonly volume: string
  readonly order: BackupOrder
  readonly backup: VolumeBackup
  readonly data: LocalEngineVolume
  readonly restic: Restic
  readonly cache: ResticCache | undefined
  readonly knownRepositories: readonly KnownRepository[]
}

export interface CaptureSource extends OpenedVolume {
  readonly options: ReadOptions
}

export interface SourceRead extends CaptureSource {
  readonly reading: UnverifiedSnapshot
}

/** Captures a volume while its containers are suspended. */
export interface FinalPass {
  readonly volume: string
  /** @returns the rest of the work, which runs after the containers have resumed */
  run(signal: AbortSignal): Promise<() => Promise<SourceRead>>
}

/**
 * Runs a step for each volume. If the set has several volumes, errors are prefixed with the
 * volume's name.
 */
export async function forEach<Member extends { readonly volume: string }, Result>(
  members: readonly Member[],
  step: (member: Member) => Promise<Result>,
  concurrency = 1,
): Promise<readonly Result[]> {
  const named = (member: Member): Promise<Result> =>
    step(member).catch((cause: unknown) => {
      if (members.length === 1) throw cause
      const { code, message } = toStatusError(cause)
      throw new StatusError(code, `volume ${member.volume}: ${message}`, { cause })
    })
  const results: Result[] = []
  for (let first = 0; first < members.length; first += concurrency)
    results.push(...(await allFinished(members.slice(first, first + concurrency).map(named))))
  return results
}
