// Copies local files into the volumes of a stack ("seeding").
// @see docs/workloads/host-paths.md#files-from-the-client
import { statSync } from 'node:fs'
import { posix } from 'node:path'
import type { VolumeSpec } from '../../../proto/index.ts'
import { StatusError, hasCode } from '../../../runtime/errors.ts'
import { sanitizeLine } from '../../../runtime/text.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { SeedState, describeFiles, isKeyWithin } from '../../../services/project/seed.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { findChanges } from './changes.ts'
import { withoutPartialUpdate } from './conflicts.ts'
import { readCheckout } from './git.ts'
import { type LeftSource, UserEdits } from './left-directory.ts'
import { SKIP_REASONS, type SeedPolicy } from './policy.ts'
import { SeedProgress } from './progress.ts'
import { type RecordedFiles, RemoteVolume } from './remote-volume.ts'
import {
  type SeedResult,
  applyChanges,
  changedFiles,
  changesFiles,
  effectiveChanges,
  planChanges,
  resultOf,
  syncConflicts,
} from './transfer.ts'
import { type SeedSource, SourceFiles } from './walk.ts'

export type { SeedResult }

const NO_CHANGES: SeedResult = {
  copied: 0,
  copiedBytes: 0,
  removed: 0,
  skipped: {},
  skippedEdits: [],
}
const WARNINGS_MAX = 10

export interface Seed extends SeedSource, Pick<SeedPolicy, 'synced' | 'requested'> {
  /** The path as shown to users, e.g. `./data`. */
  readonly name: string
  /** The volume's name and labels, including the stack label. The volume may not exist yet. */
  readonly volume: VolumeSpec
  /** The node to create the volume on, if the volume is not assigned to a node yet. */
  readonly nodeId: string
  /** Whether no service can write below the path. */
  readonly isReadOnly?: boolean
  /** Whether the source is the directory that a move or restore left behind. */
  readonly isOutdated?: boolean
  /** Whether the volume has a sealed copy's data. The source may then be production's directory. */
  readonly isInCopy?: boolean
  /** Set if the client is also on the node where that happened, even for a read-only path. */
  readonly left?: LeftSource
  /** The files that services mount individually, relative to the source. */
  readonly mountedFiles?: readonly string[]
}

/**
 * Creates the volumes and copies into them the local changes that are safe to apply. If a
 * source path is missing, its volume is left unchanged, because a checkout often lacks data
 * directories that were originally copied from another machine.
 * @returns the results, keyed by name; for a dry run, the expected results
 * @throws Failure, StatusError
 */
export async function seedVolumes(
  context: CommandContext,
  api: Api,
  seeds: readonly Seed[],
  options: Pick<SeedRun, 'dryRun' | 'onChanged'>,
): Promise<ReadonlyMap<string, SeedResult>> {
  // A rejected sync or commit must not leave the paths before the rejected one changed.
  const checked = options.dryRun
    ? []
    : seeds.slice(1).filter(({ synced }) => context.attempt ?? synced?.length)
  if (checked.length > 0) await seedVolumes(context, api, checked, { dryRun: true })
  const results = new Map<string, SeedResult>()
  for (const seed of seeds) {
    const progress = new SeedProgress(context, seed.name)
    try {
      results.set(seed.name, await seedVolume({ context, api, progress, ...options }, seed))
    } catch (cause) {
      throw withSeedName(seed, cause)
    } finally {
      progress.end()
    }
  }
  return results
}

interface SeedRun {
  readonly context: CommandContext
  readonly api: Api
  readonly progress: SeedProgress
  readonly dryRun: boolean
  /** Called for each changed file that a rollback would restore. */
  readonly onChanged?: (path: string) => void
}

async function seedVolume(run: SeedRun, seed: Seed): Promise<SeedResult> {
  const { context, api, progress, dryRun } = run
  const files = SourceFiles.open(seed)
  const home = { spec: seed.volume, nodeId: seed.nodeId }
  if (!dryRun) await api.control.prepareSeed(home)
  if (!files) return NO_CHANGES
  const name = specName(seed.volume)
  requireSameType(seed)
  const volume = new RemoteVolume(context, api, name, reason => progress.waiting(reason))
  const recorded = await volume.list().catch((error: unknown) => {
    if (dryRun && hasCode(error, 'NotFound')) return undefined
    throw error
  })
  const policy = await policyFor(context, seed, volume, recorded)
  const special: string[] = []
  const proposed = await findChanges(files, recorded?.entries ?? new Map(), policy, {
    nowMs: context.clock.now(),
    onSkipped: path => special.push(path),
    onProgress: (entries, hashedBytes) => progress.reading(entries, hashedBytes),
  })
  const planned = await planChanges(recorded && volume, proposed, dryRun)
  rejectConflicts(seed, syncConflicts(planned, policy))
  const [found, safe] = policy.isFirstCopy
    ? [proposed, planned]
    : withoutPartialUpdate(proposed, planned, seed.mountedFiles)
  let plan = safe
  const isChange = !dryRun && !policy.isFirstCopy && changesFiles(plan)
  const changed = changedFiles(plan)
  const edited = (policy.edits ? (seed.left?.subpaths ?? []) : []).filter(subpath =>
    changed.some(path => isKeyWithin(path, subpath)),
  )
  const mountedFiles = context.attempt
    ? changed.filter(path => seed.mountedFiles?.includes(path))
    : edited
  if (isChange) await api.control.prepareSeed({ ...home, beginsChange: true, mountedFiles })
  if (!dryRun && (recorded?.isUnfinished || effectiveChanges(plan).length > 0))
    plan = await applyChanges({ files, volume, progress }, found, plan)
  for (const path of isChange ? changedFiles(plan) : [])
    run.onChanged?.(seed.fileName === '' ? `${seed.name}/${path}` : seed.name)
  progress.done(found.changes.length)
  progress.end()
  if (!policy.edits) warnSkipped(context, special)
  return {
    ...resultOf(found, plan, policy),
    ...(edited.length > 0 && { changedMounts: edited.map(path => posix.join(name, path)) }),
  }
}

/** The managers replace a deployed directory with a file only if the directory is empty. */
function requireSameType({ source, fileName, volume }: Seed): void {
  if (statSync(source).isDirectory() === (fileName === '')) return
  const [was, is] = fileName === '' ? ['directory', 'file'] : ['file', 'directory']
  throw new Failure(`it is a ${is} on this machine, but an earlier deploy made it a ${was}`, {
    next: [
      `to discard the deployed ${was}, deploy without this mount, run: skein volume rm ${specName(volume)}, and deploy with it again`,
    ],
  })
}

/** Syncing only the other files would mix two versions of the data. */
function rejectConflicts({ name }: Seed, paths: readonly string[]): void {
  if (paths.length === 0) return
  throw new Failure(`syncing would overwrite containers' changes to ${describeFiles(paths)}`, {
    next: [
      "to keep the cluster's data, deploy without syncing this path",
      `to overwrite single files (never a database's, which this would corrupt), name each one: --sync ${name}/FILE`,
      `to discard all of these changes, scale the services that mount the path to 0, then deploy with --sync ${name}`,
    ],
  })
}

async function policyFor(
  context: CommandContext,
  seed: Seed,
  volume: RemoteVolume,
  recorded: RecordedFiles | undefined,
): Promise<SeedPolicy> {
  const git = await readCheckout(context, seed)
  const policy = { ...seed, git, isMounted: recorded?.isMounted ?? false }
  const edits = recorded && (await UserEdits.open(seed, volume))
  if (edits) return { ...policy, edits }
  if (seed.isOutdated) return { ...policy, requiresGit: SKIP_REASONS.outdated }
  if (seed.isInCopy && !recorded?.entries.size) return { ...policy, requiresGit: SKIP_REASONS.copy }
  return { ...policy, isFirstCopy: !recorded || recorded.state === SeedState.FIRST_COPY }
}

function warnSkipped({ stderr }: CommandContext, paths: readonly string[]): void {
  for (const path of paths.slice(0, WARNINGS_MAX))
    stderr.write(
      `Warning: skipped ${sanitizeLine(path)}: sockets, pipes and devices are not copied\n`,
    )
  if (paths.length > WARNINGS_MAX)
    stderr.write(`Warning: skipped ${paths.length - WARNINGS_MAX} more special files\n`)
}

function withSeedName({ name }: Seed, cause: unknown): unknown {
  const prefix = `cannot copy ${name} to its volume: `
  if (cause instanceof StatusError) return cause.withMessage(prefix + cause.message)
  if (cause instanceof Failure) cause.message = prefix + cause.message
  return cause
}
