// A service falls back on its own, which cannot restore another service that a deploy removed.
import type { Service } from '../../../proto/index.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import type { ReadTx } from '../../state/store/types.ts'
import { wordsOf } from '../rollout/watch/dependencies.ts'

/** @param earlier all services of the stack before the deploy, which has been written to `tx` */
export function removedDependencyWarnings(
  tx: ReadTx,
  earlier: readonly Service[],
): readonly string[] {
  const removed = earlier.filter(({ id }) => !tx.get('service', id))
  const kept = earlier.flatMap(({ id }) => tx.get('service', id) ?? [])
  const answered = new Set(
    removed.length > 0
      ? tx
          .list('service')
          .filter(({ owner }) => owner === removed[0]?.owner)
          .flatMap(namesOf)
      : [],
  )
  return kept.flatMap(client => {
    const words = wordsOf(client.workingSpec?.task)
    return removed
      .flatMap(namesOf)
      .filter(name => words.has(name) && !answered.has(name))
      .map(
        name =>
          `service ${nameOf(client)}: its running tasks refer to ${name}, which this deploy removes, so they may fail even if the update falls back; keep ${name} as a network alias, or deploy with --atomic`,
      )
  })
}

function namesOf(service: Service): readonly string[] {
  const aliases = service.spec?.task?.networks.flatMap(each => each.aliases) ?? []
  return [...new Set([nameOf(service), ...aliases])]
}
