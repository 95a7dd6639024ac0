// Every call of a person passes here, on the manager that answers it: rights are compared with the
// leader's state, and answers are limited to what the person may see. Calls of nodes and of the
// local sockets pass unchanged.
import { type ServiceName, interceptHandlers } from '../../proto/handlers.ts'
import type { Caller, HandlersOf, Outlet } from '../../proto/service.ts'
import type { WatchMessage } from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { StatusError, toStatusError } from '../../runtime/errors.ts'
import type { ReadTx, Store } from '../state/store/types.ts'
import { Asked, refused } from './asked.ts'
import { type Person, personOf } from './person.ts'
import type { Right } from './rights.ts'
import { shownAnswer, shownChanges } from './shown.ts'
import { TARGETS, type Target } from './targets.ts'

/** The right that a user needs for a call, and its target. `nobody`: no user may call it. */
export type Rule = readonly [Right, Target] | 'anyone' | 'nobody'

export interface GateDeps {
  readonly store: Store
  readonly clock: Clock
  /** The rule of a method such as `/skein.v1.Control/GetNode`. */
  readonly ruleOf: (path: string) => Rule
}

/** Interval at which the rights of an open stream are looked up again. */
const RENEWED_MS = 5_000

export function guarded<K extends ServiceName>(
  name: K,
  handlers: HandlersOf<K>,
  deps: GateDeps,
): HandlersOf<K> {
  const { store, clock } = deps
  return interceptHandlers(name, () => handlers, {
    async unary({ path }, request, caller, next) {
      if (caller.role !== 'person') return next()
      const { person, changed } = store.view(tx => admit(tx, deps, path, request, caller))
      const answer = await next(changed)
      return store.view(tx => shownAnswer(tx, person, answer) as object)
    },
    stream({ path, key }, request, outlet, caller, next) {
      if (caller.role !== 'person') return next()
      try {
        const { changed } = store.view(tx => admit(tx, deps, path, request, caller))
        const renewed = (): Person => store.view(tx => stillAdmitted(tx, deps, path, caller))
        next(changed, narrowed(outlet, { store, clock, renewed, isWatch: key === 'watch' }))
      } catch (error) {
        outlet.end(toStatusError(error))
      }
    },
  })
}

interface Admitted {
  readonly person: Person
  readonly changed: unknown
}

/** @throws StatusError Unauthenticated, PermissionDenied, or NotFound for a hidden object */
function admit(
  tx: ReadTx,
  { clock, ruleOf }: GateDeps,
  path: string,
  request: unknown,
  { person: claim }: Caller,
): Admitted {
  const person = personOf(tx, claim?.credentialId ?? '', clock.now())
  const rule = ruleOf(path)
  if (rule === 'anyone') return { person, changed: request }
  if (rule === 'nobody')
    throw new StatusError('PermissionDenied', `${path} is not for people, whatever their role`)
  const [right, target] = rule
  if (!person.rights.maySomewhere(right)) throw refused(person, right)
  const changed = TARGETS[target](new Asked(tx, person, right), request as never)
  return { person, changed: changed ?? request }
}

/** @throws StatusError when the login has ended, or the person has lost the right */
function stillAdmitted(
  tx: ReadTx,
  { clock, ruleOf }: GateDeps,
  path: string,
  { person: claim }: Caller,
): Person {
  const person = personOf(tx, claim?.credentialId ?? '', clock.now())
  const rule = ruleOf(path)
  if (typeof rule !== 'string' && !person.rights.maySomewhere(rule[0]))
    throw refused(person, rule[0])
  return person
}

/** Ends the stream of a person whose login or right has ended, and limits watches. */
function narrowed(
  outlet: Outlet<unknown>,
  given: {
    readonly store: Store
    readonly clock: Clock
    readonly renewed: () => Person
    readonly isWatch: boolean
  },
): Outlet<unknown> {
  const { store, clock, renewed, isWatch } = given
  let person = renewed()
  let ended = false
  let cancel = (): void => undefined
  const look = (): void => {
    cancel = clock.after(RENEWED_MS, () => {
      try {
        person = renewed()
        look()
      } catch (error) {
        if (!ended) outlet.end(toStatusError(error))
      }
    })
  }
  look()
  outlet.onEnd(() => {
    ended = true
    cancel()
  })
  return {
    get backlog() {
      return outlet.backlog
    },
    send(message) {
      if (!isWatch) return outlet.send(message)
      const shown = store.view(tx => shownChanges(tx, person, message as WatchMessage) as never)
      if (shown !== undefined) outlet.send(shown)
    },
    end: error => outlet.end(error),
    onEnd: listener => outlet.onEnd(listener),
  }
}
