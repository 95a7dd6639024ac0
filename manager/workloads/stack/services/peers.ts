// Finds the services of a stack that a change of another service affects. Many services of a deploy
// ask the same question, such as who is on a network, so each question is answered only once.
import type { Service, ServiceSpec } from '../../../../proto/index.ts'
import { effectiveService } from '../../../../services/release/rollout.ts'
import { outgoingSpec } from '../../../../services/release/working-revision.ts'
import { isOn } from '../../networks/attachments.ts'

/** Use it only while the transaction does not change. */
export class StackPeers {
  /** All services of the stack before the change. */
  readonly stored: readonly Service[]
  readonly #answers = new Map<string, readonly Service[]>()

  constructor(stored: readonly Service[]) {
    this.stored = stored
  }

  /**
   * Returns the other services that were on one of the networks, and that match.
   * @param question identifies `matches`, with every value that it depends on
   */
  on(
    service: Service,
    networkIds: readonly string[],
    question: string,
    matches: (peer: Service) => boolean,
  ): readonly Service[] {
    const key = `${networkIds.join()} ${question}`
    const isPeer = (peer: Service): boolean =>
      !peer.oneOff && !peer.rollout?.hookOf && isOnAny(servingSpec(peer), networkIds)
    const answer = this.#answers.getOrInsertComputed(key, () =>
      this.stored.filter(each => isPeer(each) && matches(each)),
    )
    return answer.filter(({ id }) => id !== service.id)
  }
}

export const servingSpec = (service: Service): ServiceSpec | null =>
  outgoingSpec(service) ?? effectiveService(service).spec

export const isOnAny = (spec: ServiceSpec | null, ids: readonly string[]): boolean =>
  ids.some(id => isOn(spec?.task, id))
