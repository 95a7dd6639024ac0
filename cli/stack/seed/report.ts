import { StackChange, type StackStep } from '../../../proto/index.ts'
import { sanitizeLine, shellQuote } from '../../../runtime/text.ts'
import type { LocatedStack } from '../../../services/compose/request/locate.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { locationOf } from '../../../services/project/project-path.ts'
import { Exit, Failure } from '../../failure.ts'
import { UnappliedFailure } from '../../wait/unapplied.ts'
import { SKIP_REASONS } from './policy.ts'
import type { Seed, SeedResult } from './seed-volumes.ts'
import { LISTED_FILES, describeFiles } from '../../../services/project/seed.ts'

/** Adds the number of copied and removed files to the plan's steps. */
export function withSeeded(
  steps: readonly StackStep[],
  results: ReadonlyMap<string, SeedResult>,
): readonly StackStep[] {
  return steps.map(step => {
    const { copied = 0, removed = 0 } = (step.kind === 'path' && results.get(step.name)) || {}
    if (copied + removed === 0) return step
    const details = [
      ...(copied > 0 ? [`${pluralize(copied, 'file')} from this machine`] : []),
      ...(removed > 0 ? [`${pluralize(removed, 'file')} removed`] : []),
    ]
    const change = step.change === StackChange.KEEP ? StackChange.CHANGE : step.change
    return { ...step, change, details }
  })
}

/** Lists the skipped files of each path, and how to sync them. */
export function seedWarnings(
  seeds: readonly Seed[],
  results: ReadonlyMap<string, SeedResult>,
): readonly string[] {
  return [...results].flatMap(([name, { skipped }]) => {
    const warnings = Object.entries(skipped).map(
      ([reason, paths]) => `skipped ${describeFiles(paths)}, because ${reason}`,
    )
    const seed = seeds.find(each => each.name === name)
    // Untracked files are typically a local database or uploads, so syncing is bad advice.
    const canSync = Object.keys(skipped).some(
      reason => reason !== SKIP_REASONS.oldRecord && reason !== SKIP_REASONS.untracked,
    )
    if (canSync && (seed?.isOutdated || seed?.left)) warnings.push(syncFileAdvice(seed, skipped))
    else if (canSync && !seed?.synced?.includes(seed.fileName))
      warnings.push(
        `to overwrite and remove files in the cluster's data (never do this to a database), deploy with --sync ${name}, or set x-skein.paths: { ${name}: { sync: true } }`,
      )
    return warnings.map(warning => `${name}: ${warning}`)
  })
}

export interface SkippedFiles {
  readonly count: number
  /** Set if the user's edits are among them. */
  readonly failure?: UnappliedFailure
}

export function skippedFiles(
  seeds: readonly Seed[],
  results: ReadonlyMap<string, SeedResult>,
): SkippedFiles {
  const count = [...results.values()].flatMap(each => Object.values(each.skipped).flat()).length
  const edits = seeds.flatMap(({ name, fileName }) =>
    (results.get(name)?.skippedEdits ?? []).map(file =>
      fileName === '' ? `${name}/${file}` : name,
    ),
  )
  if (edits.length === 0) return { count }
  const message = `your changes to ${describeFiles(edits)} were not deployed; the warnings above give the reason`
  const next = [
    `to overwrite a file in the cluster (never a database's), deploy with --sync ${shellQuote(sanitizeLine(edits[0] ?? ''))}`,
    "to keep the cluster's data, undo your changes, or move the path out of the project on this machine",
  ]
  return { count, failure: new UnappliedFailure(message, { next }) }
}

/** The rest of the directory that a move left behind is outdated, so each file must be named. */
function syncFileAdvice({ name, fileName }: Seed, skipped: SeedResult['skipped']): string {
  const files = Object.values(skipped).flat()
  const flags = files
    .slice(0, LISTED_FILES)
    .map(file => `--sync ${shellQuote(fileName === '' ? sanitizeLine(`${name}/${file}`) : name)}`)
  const more = files.length > flags.length ? ', and likewise for the other files' : ''
  return `to overwrite or remove a file in the cluster's data (never do this to a database's data files), run: skein deploy ${flags.join(' ')}${more}`
}

/** Lists the files that a commit changed without a rollout: those not mounted individually. */
export function directoryWarnings(
  { paths, locations }: LocatedStack,
  changed: readonly string[],
): readonly string[] {
  const inside = changed.filter(file => !paths.some(({ name }) => name === file))
  return [...Map.groupBy(inside, file => locationOf(file, locations)?.location.name)].map(
    ([name, files]) =>
      `${name}: changed ${describeFiles(files)}, but changes in a data directory restart no tasks; if containers only read it, mount it with :ro and set "kind: files" in x-skein.paths to roll out its changes`,
  )
}

/** Adds the changed files to a deploy's failure, because a service's rollback may leave them. */
export function withChangedFiles(error: unknown, stack: string, files: readonly string[]): unknown {
  if (!(error instanceof Failure) || error.exit === Exit.INTERRUPTED || files.length === 0)
    return error
  return new Failure(error.message, {
    exit: error.exit,
    cause: error.cause,
    why: [
      ...error.why,
      `this deploy also changed ${describeFiles(files)}, which a rollback of the stack restores; a rollback of one service leaves the files that another service may need`,
    ],
    next: [...new Set([`skein stack rollback ${stack}`, ...error.next])],
  })
}
