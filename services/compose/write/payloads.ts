// Builds the top-level secrets or configs of an exported file.
import type { Config, Secret } from '../../../proto/index.ts'
import { nameOf } from '../../kinds/object-names.ts'
import { SOURCE_LABEL, STACK_LABEL } from '../stack.ts'
import type { ComposeKeyMap } from './names.ts'
import { userMap, type ComposeMapping } from './values.ts'

type Payload = Secret | Config

/**
 * A config that belongs to the stack is written inline if its content is text and the caller is
 * permitted to read it. All other secrets and configs are written as external, so that a deploy
 * retains the stored version.
 */
export class PayloadDeclarations {
  /** Declarations by compose key. */
  readonly declarations: ComposeMapping
  /** Maps each object's name in the cluster to its key in the compose file. */
  readonly #keys = new Map<string, string>()

  /**
   * @param used the names that services refer to
   * @param leaving the IDs of objects that are no longer part of the stack
   */
  constructor(
    names: ComposeKeyMap,
    stored: readonly Payload[],
    used: readonly string[],
    leaving: ReadonlySet<string>,
  ) {
    const isUsed = new Set(used)
    const own = stored.filter(
      each =>
        labelsOf(each)[STACK_LABEL] === names.stack &&
        (isUsed.has(nameOf(each)) || !leaving.has(each.id)),
    )
    const byName = new Map(own.map(each => [nameOf(each), each]))
    const entries = [...new Set([...used, ...byName.keys()])].map(name => {
      const object = byName.get(name)
      const source = object ? sourceOf(object) : name
      // A service that was omitted from a later deploy may still be using an earlier version of the
      // secret or config.
      const isOnlyVersion = own.filter(other => sourceOf(other) === source).length === 1
      const key = names.key(isOnlyVersion ? source : name)
      this.#keys.set(name, key)
      const inline = object && isOnlyVersion && !leaving.has(object.id) && withContent(object)
      if (inline) return [key, { ...names.given(source), ...inline }] as const
      return [key, { external: true, name, 'x-skein': { keep: !isUsed.has(name) } }] as const
    })
    this.declarations = Object.fromEntries(entries)
  }

  key(name: string): string {
    return this.#keys.get(name) ?? name
  }
}

/**
 * Builds a declaration that includes the object's content inline.
 * @returns undefined if the data is hidden or is not text
 */
function withContent(object: Payload): ComposeMapping | undefined {
  const data = Buffer.from(object.spec?.data ?? [])
  const content = data.toString('utf8')
  if (content === '' || !Buffer.from(content).equals(data)) return undefined
  const { [STACK_LABEL]: _stack, [SOURCE_LABEL]: _source, ...labels } = labelsOf(object)
  return { content, template_driver: object.spec?.templating?.name, labels: userMap(labels) }
}

function sourceOf(object: Payload): string {
  return labelsOf(object)[SOURCE_LABEL] ?? nameOf(object)
}

function labelsOf({ spec }: Payload): Readonly<Record<string, string>> {
  return spec?.annotations?.labels ?? {}
}
