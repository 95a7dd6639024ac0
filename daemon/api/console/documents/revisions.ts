import type { PastRevision } from '../../../../proto/console.ts'
import type { ListRevisionsResponse, ServiceSpec } from '../../../../proto/index.ts'
import { writerName } from '../../../../services/format/writer.ts'
import { isUndecided, resultText } from '../../../../services/model/deploy-outcome.ts'
import type { SpecChange } from '../../../../services/spec/diff.ts'
import { changesBetween } from '../../../../services/spec/revision-changes.ts'
import { summarizeSpecs } from '../../../../services/spec/summary.ts'

interface HistoryInput extends ListRevisionsResponse {
  /** Host names by node ID. */
  readonly hosts: ReadonlyMap<string, string>
}

/** Describes each revision and its changes, newest first. */
export function describeRevisions({
  revisions,
  rollbackTarget,
  hosts,
}: HistoryInput): readonly PastRevision[] {
  return revisions
    .map((revision, at): PastRevision => {
      const { number, atMs, author, message, commit = '', pinned } = revision
      return {
        number,
        atMs,
        author: writerName(author, hosts),
        message,
        commit,
        result: resultText(revision),
        isOpen: revision.outcome !== null && isUndecided(revision.outcome),
        isPinned: pinned,
        changes: changesBetween(revisions[at - 1], revision, shortDiff),
        back: changesBetween(revisions.at(-1), revision, shortDiff),
        ...(number === rollbackTarget?.number && {
          backByDefault: changesBetween(revisions.at(-1), rollbackTarget, shortDiff),
        }),
      }
    })
    .toReversed()
}

const PREFIX = /^(?:task\.container\.|task\.|annotations\.)/

/** Diffs two specs and shortens the paths, for example `task.container.image` to `image`. */
function shortDiff(before: ServiceSpec, after: ServiceSpec): readonly SpecChange[] {
  return summarizeSpecs(before, after).map(each => ({
    ...each,
    path: each.path.replace(PREFIX, ''),
  }))
}
