// A rollback restores a revision exactly, including passwords that have been changed since.
import type { GitLink, Revision, StackContent } from '../../proto/index.ts'
import { isObject } from '../../runtime/json.ts'
import { shellQuote } from '../../runtime/text.ts'
import { namesText } from '../../services/format/counted.ts'
import { shortCommit } from '../../services/git/link-text.ts'
import { nameOf, specName } from '../../services/kinds/object-names.ts'
import type { ReadTx } from '../state/store/types.ts'
import { currentContent, revisionAt } from '../workloads/stack/history/revisions.ts'

/** Shorter values, such as `true` or a port, also occur in a stack by chance. */
const DISTINCT_LENGTH = 8

/** Warns about the variables that a rollback of a linked stack would revert. */
export function revertWarnings(tx: ReadTx, name: string, number: number): readonly string[] {
  const [[link], [stack]] = [tx.byName('link', name), tx.byName('stack', name)]
  if (!link || !stack) return []
  const target = revisionAt(tx, name, number)
  const names = differingVariables(tx, link, currentContent(tx, stack), target.stack)
  if (names.length === 0) return []
  const commit = shortCommit(target.commit ?? '') || 'COMMIT'
  return [
    `the rollback also brings back the earlier values of these variables: ${names.join(', ')}; to deploy the earlier commit with the current variables instead, run: skein git sync ${shellQuote(name)} --commit ${commit}`,
  ]
}

/** A variable may be why a deploy failed, and no rollback or push takes it out of the link. */
export function keptVariablesLines(
  tx: ReadTx,
  link: GitLink,
  failed: Revision,
  previous: Revision | undefined,
): readonly string[] {
  const names = differingVariables(tx, link, failed.stack, previous?.stack).filter(name =>
    Object.hasOwn(link.secrets?.variables ?? {}, name),
  )
  if (names.length === 0) return []
  return [
    `this deploy changed the link's variables (${namesText(names)}), and the next one will use the same values; to correct one, run: skein git link ${shellQuote(nameOf(link))} --env NAME=VALUE`,
  ]
}

/**
 * Lists the environment variables that differ in a service, and the link's variables whose value
 * only `current` contains, for example in a command or a secret.
 */
export function differingVariables(
  tx: ReadTx,
  { secrets }: GitLink,
  current: StackContent | null | undefined,
  target: StackContent | null | undefined,
): readonly string[] {
  if (!current || !target) return []
  const entries = current.services.flatMap(spec => {
    const other = target.services.find(each => specName(each) === specName(spec))
    if (!other) return []
    const [had, has] = [new Set(spec.task?.container?.env), new Set(other.task?.container?.env)]
    return [...had, ...has].filter(entry => had.has(entry) !== has.has(entry))
  })
  const [before, after] = [textOf(tx, current), textOf(tx, target)]
  const lost = Object.entries(secrets?.variables ?? {})
    .filter(([, value]) => {
      const sought = value.length < DISTINCT_LENGTH ? `\0${value}\0` : value
      return before.includes(sought) && !after.includes(sought)
    })
    .map(([name]) => name)
  return [...new Set([...entries.map(entry => entry.replace(/=.*/s, '')), ...lost])].toSorted()
}

/** Returns all strings of the services, secrets and configs, each between NUL characters. */
function textOf(tx: ReadTx, { services, payloads }: StackContent): string {
  const contents = payloads.map(({ kind, id }) =>
    Buffer.from(tx.get(kind as 'secret' | 'config', id)?.spec?.data ?? []).toString(),
  )
  return `\0${[...stringsIn(services), ...contents].join('\0')}\0`
}

function stringsIn(value: unknown): readonly string[] {
  if (typeof value === 'string') return [value]
  return isObject(value) || Array.isArray(value) ? Object.values(value).flatMap(stringsIn) : []
}
