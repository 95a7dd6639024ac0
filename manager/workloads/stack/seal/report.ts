// Collects what sealing a stack drops and rejects, and words it for the user.
import { ErrorCollector } from '../../../../runtime/error-collector.ts'
import { objectError } from '../../../../runtime/errors.ts'
import { namesText } from '../../../../services/format/counted.ts'

interface Rejection {
  readonly service: string
  /** The service's name without its stack's prefix. */
  readonly key: string
  readonly setting: string
}

export class SealReport {
  readonly #copy: string
  /** The keys of the affected services, by setting. */
  readonly #dropped = new Map<string, Set<string>>()
  readonly #rejections: Rejection[] = []
  readonly #leftOut: string[] = []
  readonly #networks = new Map<string, string>()
  /** The given names of the objects, by their kind and their name in the copy. */
  readonly #claims = new Map<string, Set<string>>()

  constructor(copy: string) {
    this.#copy = copy
  }

  drop(setting: string, serviceKey = ''): void {
    const keys = this.#dropped.getOrInsertComputed(setting, () => new Set())
    if (serviceKey) keys.add(serviceKey)
  }

  reject(service: string, key: string, setting: string): void {
    this.#rejections.push({ service, key, setting })
  }

  leaveOut(serviceKey: string): void {
    this.#leftOut.push(serviceKey)
  }

  replaceNetwork(external: string, own: string): void {
    this.#networks.set(external, own)
  }

  /** Records that an object gets a name in the copy, and returns that name. */
  claim(kind: string, given: string, name: string): string {
    this.#claims.getOrInsertComputed(`${kind} ${name}`, () => new Set()).add(given)
    return name
  }

  /** Returns one sentence about everything that the copy does without, if there is anything. */
  remarks(): readonly string[] {
    const parts = [
      ...[...this.#dropped].map(([setting, keys]) =>
        keys.size > 0 ? `${setting} (${namesText([...keys].toSorted())})` : setting,
      ),
      ...[...this.#networks].map(([external, own]) => `network ${external} (${own} replaces it)`),
      ...this.#leftOut.map(key => `service ${key}`),
    ].toSorted()
    if (parts.length === 0) return []
    return [`stack ${this.#copy} is a sealed copy, so it runs without: ${parts.join(', ')}`]
  }

  /**
   * @param remedy returns how to leave out a service, given its name without the stack's prefix
   * @throws StatusError FailedPrecondition with one line for each thing that cannot be sealed
   */
  requireSealed(remedy: (serviceKey: string) => string): void {
    const errors = new ErrorCollector()
    const fail = (object: string, problem: string): void =>
      errors.run(() => {
        throw objectError('FailedPrecondition', object, problem)
      })
    for (const { service, key, setting } of this.#rejections)
      fail(`service ${service}`, `${setting} cannot be sealed; ${remedy(key)}`)
    for (const [object, given] of this.#claims)
      if (given.size > 1)
        fail(
          object,
          `${[...given].join(' and ')} would both have this name in the copy; rename one`,
        )
    errors.throwAny()
  }
}
