import type { ChangeTexts, PastRevision } from '../../../../proto/console.ts'
import type {
  ListRevisionsResponse,
  Revision,
  Service,
  ServiceSpec,
} from '../../../../proto/index.ts'
import { imageOriginText } from '../../../../services/format/image.ts'
import { writerName } from '../../../../services/format/writer.ts'
import {
  isProvisional,
  isUndecided,
  resultText,
} from '../../../../services/release/deploy-outcome.ts'
import { revertTarget } from '../../../../services/release/revert-target.ts'
import { isRolloutHeld, releasedService } from '../../../../services/release/rollout.ts'
import type { SpecChange } from '../../../../services/spec/diff.ts'
import { changesBetween } from '../../../../services/spec/revision-changes.ts'
import { summarizeSpecs } from '../../../../services/spec/summary.ts'

interface HistoryInput extends ListRevisionsResponse {
  /** Host names by node ID. */
  readonly hosts: ReadonlyMap<string, string>
  /** Null for the history of a stack. */
  readonly service: Service | null
}

/** Describes each revision and its changes, newest first. */
export function describeRevisions({
  revisions,
  rollbackTarget,
  hosts,
  service,
}: HistoryInput): readonly PastRevision[] {
  return revisions
    .map((revision, at): PastRevision => {
      const { number, atMs, author, message, commit = '', pinned, outcome } = revision
      return {
        number,
        atMs,
        author: writerName(author, hosts),
        message,
        commit,
        imagesFrom: imageOriginText(revision.imagesFrom),
        result: resultText(revision),
        isOpen: outcome !== null && (isUndecided(outcome) || isProvisional(outcome)),
        isPinned: pinned,
        changes: changeTexts(revisions[at - 1], revision),
        back: changeTexts(revisions.at(-1), revision),
        ...(number === rollbackTarget?.number && {
          backByDefault: changeTexts(revisions.at(-1), rollbackTarget),
        }),
        ...(service &&
          at === revisions.length - 1 &&
          rolloutRollback(service, revision, revisions)),
      }
    })
    .toReversed()
}

/** Describes what `skein service revert` restores, which can differ from the default rollback. */
function rolloutRollback(
  service: Service,
  newest: Revision,
  revisions: readonly Revision[],
): Pick<PastRevision, 'backFromRollout'> {
  const spec = isRolloutHeld(service) && revertTarget(service)
  if (!spec) return {}
  // Resuming an update increments the spec version without adding a revision.
  const version = releasedService(service).meta?.specVersion ?? 0
  const number = revisions.findLast(({ specVersion }) => specVersion <= version)?.number ?? 0
  const changes = changeTexts({ ...newest, spec: service.spec }, { ...newest, spec })
  return { backFromRollout: { number, changes } }
}

function changeTexts(before: Revision | undefined, after: Revision): ChangeTexts {
  return {
    masked: changesBetween(before, after, false, shortDiff),
    revealed: changesBetween(before, after, true, shortDiff),
  }
}

const PREFIX = /^(?:task\.container\.|task\.|annotations\.)/

/** Diffs two specs and shortens the paths, for example `task.container.image` to `image`. */
function shortDiff(
  before: ServiceSpec,
  after: ServiceSpec,
  revealsValues = false,
): readonly SpecChange[] {
  return summarizeSpecs(before, after, revealsValues).map(each => ({
    ...each,
    path: each.path.replace(PREFIX, ''),
  }))
}
