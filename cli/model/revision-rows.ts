import type { Node, Revision } from '../../proto/index.ts'
import { pluralize } from '../../services/format/counted.ts'
import { imageOriginText, imageText } from '../../services/format/image.ts'
import { writerName } from '../../services/format/writer.ts'
import { shortCommit } from '../../services/git/link-text.ts'
import { shortCheckpointId } from '../../services/data/checkpoint.ts'
import { DEPLOY_STATES, resultText } from '../../services/release/deploy-outcome.ts'
import { nodeName } from '../../services/kinds/object-names.ts'
import { changesBetween } from '../../services/spec/revision-changes.ts'
import { Failure, usage } from '../failure.ts'
import { ago } from '../output/ago.ts'
import type { ListField } from '../output/list.ts'

export interface RevisionRow {
  readonly revision: Revision
  /** How the spec differs from the previous revision. */
  readonly changes: readonly string[]
  readonly author: string
  readonly age: string
}

/** Builds the rows of `service history`, newest first. */
export function revisionRows(
  revisions: readonly Revision[],
  nodes: readonly Node[],
  nowMs: number,
  revealsValues = false,
): readonly RevisionRow[] {
  const hosts = new Map(nodes.map(node => [node.id, nodeName(node)]))
  return revisions
    .map((revision, at): RevisionRow => {
      const { author, atMs } = revision
      const changes = changesBetween(revisions[at - 1], revision, revealsValues)
      return { revision, changes, author: writerName(author, hosts), age: ago(atMs, nowMs) }
    })
    .toReversed()
}

/**
 * Selects two revisions by number. Defaults to the two newest.
 * @throws Failure if either revision is not in the history
 */
export function pairOf(
  revisions: readonly Revision[],
  { kind, name }: { readonly kind: 'service' | 'stack'; readonly name: string },
  [from, to]: readonly [string | undefined, string | undefined],
): readonly [Revision, Revision] {
  const find = (text: string | undefined, position: number): Revision => {
    const number =
      text === undefined ? revisions.at(position)?.number : revisionNumber(text, kind, name)
    const found = revisions.find(revision => revision.number === number)
    if (found) return found
    throw new Failure(
      number === undefined
        ? `${kind} ${name} has ${pluralize(revisions.length, 'revision')}; there is nothing to compare`
        : `${kind} ${name} has no revision ${number}; list its revisions with skein ${kind} history ${name}`,
    )
  }
  return [find(from, -2), find(to, -1)]
}

/**
 * Returns the columns of a revision list.
 * @param kind only services have an image column, and only stacks have an outcome column
 * @param revisions decide which of the optional columns the table needs
 */
export function revisionFields(
  noTrunc: boolean,
  kind: 'service' | 'stack',
  revisions: readonly Revision[] = [],
): readonly ListField<RevisionRow>[] {
  const fields: readonly ListField<RevisionRow>[] = [
    { name: 'Revision', value: row => String(row.revision.number) },
    { name: 'Age', value: row => row.age },
    { name: 'Author', header: 'BY', value: row => row.author },
    { name: 'Pinned', value: row => (row.revision.pinned ? 'yes' : '') },
    {
      name: 'Image',
      value: row => imageText(row.revision.spec?.task?.container?.image ?? '', noTrunc),
    },
    {
      name: 'Changes',
      value: row => row.changes.join('\n'),
      inTable: ({ changes }) =>
        noTrunc || changes.length < 2
          ? changes.join('; ')
          : `${changes[0]}; and ${changes.length - 1} more`,
    },
    {
      name: 'Commit',
      hidden: !revisions.some(({ commit }) => commit),
      value: ({ revision }) => revision.commit ?? '',
      inTable: ({ revision: { commit = '' } }) => (noTrunc ? commit : shortCommit(commit)),
    },
    {
      name: 'ImagesFrom',
      header: 'IMAGES FROM',
      hidden: !revisions.some(({ imagesFrom }) => imagesFrom),
      value: ({ revision }) => imageOriginText(revision.imagesFrom),
    },
    {
      name: 'Checkpoint',
      hidden: !revisions.some(checkpointText),
      value: ({ revision }) => checkpointText(revision),
    },
    { name: 'Message', value: row => row.revision.message },
    {
      name: 'Result',
      value: row => resultText(row.revision),
      inTable: ({ revision }) =>
        noTrunc ? resultText(revision) : (resultText(revision).split('\n')[0] ?? ''),
    },
    {
      name: 'Outcome',
      hidden: true,
      value: ({ revision: { outcome } }) => (outcome ? DEPLOY_STATES[outcome.state] : ''),
    },
  ]
  const omitted = kind === 'service' ? ['Outcome', 'Commit', 'ImagesFrom', 'Checkpoint'] : ['Image']
  return fields.filter(({ name }) => !omitted.includes(name))
}

/** The checkpoint itself may have expired since, or have been used up. */
function checkpointText({ checkpointId, restoredCheckpointId }: Revision): string {
  if (restoredCheckpointId) return `restored ${shortCheckpointId(restoredCheckpointId)}`
  return checkpointId ? `took ${shortCheckpointId(checkpointId)}` : ''
}

/**
 * Parses a revision number.
 * @throws Failure (usage) unless the value is a positive integer
 */
export function revisionNumber(text: string, kind: 'service' | 'stack', name: string): number {
  const number = Number(text)
  if (/^\d+$/.test(text) && number > 0 && number < 2 ** 32) return number
  throw usage(
    `${text} is not a valid revision number`,
    `list revisions with skein ${kind} history ${name}`,
  )
}
