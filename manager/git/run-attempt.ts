// Runs one attempt, from the fetch until the managers have accepted or rejected the deploy.
import { make } from '../../proto/codec.ts'
import { type GitAttempt, type GitLink, type GitPin, GitState, v1 } from '../../proto/index.ts'
import { sleep } from '../../runtime/clock.ts'
import { equal } from '../../runtime/equal.ts'
import { hasCode, messageOf, StatusError } from '../../runtime/errors.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import { contentName } from '../../services/git/attempt.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import type { LoopDeps } from '../controller/loop.ts'
import type { OperationContext } from '../controller/operations.ts'
import type { ReadTx, Tx } from '../state/store/types.ts'
import {
  hasFailedRollout,
  isHalted,
  isPinPending,
  isPreparing,
  isUnderway,
  withAttempt,
  withCheckError,
  withPin,
} from './attempt.ts'
import { isUntried, isUnwatched, lostPaths, watchedPaths, withVerifiedPin } from './decide.ts'
import type { AttemptHistory } from './history/history.ts'
import { migratingService } from './migration.ts'
import { OutputTail } from './output.ts'
import { remoteOf } from './remote.ts'
import { stackRevisions } from './pin.ts'
import type { GitCheckout, GitDeployResult, GitRunner } from './runner.ts'
import { issueAttemptToken } from './tokens.ts'
import { allClaims } from '../routes/claims.ts'
import { servicesOf } from '../revisions/stacks.ts'

const RETRY_MS = 10_000
/** How often a waiting attempt looks for a newer commit in the store. */
const GLANCE_MS = 500
const IMAGE_WAIT_MS = 30 * 60_000
const OUTAGE_WAIT_MS = 2 * 60_000
const SUBJECT_CHARACTERS_MAX = 120

export interface AttemptDeps extends LoopDeps {
  readonly git: GitRunner
  readonly gitHistory?: AttemptHistory | undefined
  /** Why the API rejected a deploy for a missing image, by the attempt's credential ID. */
  readonly missingImages: Map<string, string>
}

export class AttemptRun {
  readonly #deps: AttemptDeps
  readonly #context: OperationContext
  /** The link at the start. A change of its settings cancels this run. */
  readonly #link: GitLink
  /** If undefined, this run deploys the newest commit. */
  readonly #pin: GitPin | undefined
  readonly #output = new OutputTail()
  #credential = { id: '', token: '' }

  constructor(deps: AttemptDeps, context: OperationContext, link: GitLink) {
    this.#deps = deps
    this.#context = context
    this.#link = link
    this.#pin = link.pin && isPinPending(link) ? link.pin : undefined
  }

  /** @throws StatusError if the repository cannot be read now */
  async run(): Promise<void> {
    const checkout = await this.#checkOut()
    if (!checkout) return
    try {
      await this.#requireAwaitedContent(checkout)
      await this.#write((link, tx) => this.#begin(tx, link, checkout))
      for (const path of lostPaths(this.#link, checkout))
        this.#print(`Warning: watched path ${path} does not exist, so every commit is deployed`)
      if (this.#current()) await this.#deploy(checkout)
    } finally {
      this.#deps.missingImages.delete(this.#credential.id)
      await checkout.remove()
    }
  }

  async #checkOut(): Promise<GitCheckout | undefined> {
    const { git, clock, store } = this.#deps
    const { spec, head } = this.#link
    const pin = this.#pin
    const commit = pin?.commit ?? head
    const paths = spec ? watchedPaths(spec) : []
    const deployedCommits = store
      .view(tx => stackRevisions(tx, this.#link))
      .flatMap(each => each.commit ?? [])
    const request = {
      stack: nameOf(this.#link),
      branch: spec?.branch ?? '',
      paths,
      pin,
      deployedCommits,
    }
    try {
      return await git.checkOut(remoteOf(this.#link), request, this.#context.signal)
    } catch (error) {
      const message = messageOf(error)
      if (!hasCode(error, 'InvalidArgument') || commit === '') return this.#failFetch(error)
      const attempt = { commit, state: GitState.GIT_REJECTED, message }
      await this.#write(link => {
        if (link.generation !== this.#link.generation) return link
        const next = this.#next(withCheckError(link, '', clock.now()), attempt)
        // A commit that is not in the branch gets no status.
        return pin
          ? { ...next, reports: next.reports.filter(each => each.commit !== commit) }
          : next
      })
      return undefined
    }
  }

  /** Reports the error, and throws it so that the fetch is repeated. */
  async #failFetch(error: unknown): Promise<never> {
    await this.#write(link => ({
      ...withCheckError(link, messageOf(error), this.#deps.clock.now()),
      errorGeneration: this.#link.generation,
    }))
    throw error
  }

  /** Once an attempt has shown which content a commit needs, a fetch without it has failed. */
  async #requireAwaitedContent({ commit, unfetched = [] }: GitCheckout): Promise<void> {
    const { attempt, generation } = this.#link
    if (attempt?.commit !== commit || attempt.generation !== generation) return
    const lacks = unfetched.some(
      each => each.isTransient && attempt.awaitedContent.includes(contentName(each)),
    )
    if (lacks && isPreparing(attempt))
      await this.#failFetch(new StatusError('Unavailable', attempt.message))
  }

  #begin(tx: Tx, stored: GitLink, checkout: GitCheckout): GitLink {
    const { commit, subject, digest } = checkout
    const { clock, random } = this.#deps
    // A later sync may have asked for another commit.
    if (stored.generation !== this.#link.generation) return stored
    const fetched = this.#pin ? (checkout.head ?? stored.head) : commit
    // A poll may already have found a commit that is newer than this one.
    const head = stored.head === this.#link.head ? fetched : stored.head
    const seen = { ...withCheckError(stored, '', clock.now()), head }
    const link = this.#pin ? withVerifiedPin(seen, checkout) : seen
    if (!isUntried({ ...link, head: commit })) return link
    if (isUnwatched(link, checkout)) return { ...link, skippedCommit: commit }
    this.#credential = issueAttemptToken(tx, link, random, clock.now())
    tx.delete('credential', link.attempt?.credentialId ?? '')
    const title = sanitizeLine(subject).slice(0, SUBJECT_CHARACTERS_MAX)
    return this.#next(link, { commit, subject: title, digest, credentialId: this.#credential.id })
  }

  #next(link: GitLink, fields: Partial<GitAttempt>): GitLink {
    const nowMs = this.#deps.clock.now()
    const { number = 0, builds = {} } = link.attempt ?? {}
    const ended = isUnderway(link.attempt)
      ? withAttempt(link, { state: GitState.GIT_CANCELLED }, nowMs)
      : link
    const { generation } = this.#link
    const blank = make(v1.GitAttempt, { number: number + 1, generation, startedAtMs: nowMs })
    const pin = this.#pin && link.pin
    const next = withAttempt(withPin(ended, pin), { ...blank, builds, ...fields }, nowMs)
    return { ...next, skippedCommit: pin?.skippedHead ?? '' }
  }

  /** Repeats the command while it waits for an image, a migration or an unavailable cluster. */
  async #deploy(checkout: GitCheckout): Promise<void> {
    const { clock, store, missingImages } = this.#deps
    let [startedMs, startedAtMs] = [clock.monotonic(), clock.now()]
    for (;;) {
      missingImages.delete(this.#credential.id)
      // A repeated command prints only what is new.
      const printed = new Set(this.#output.lines)
      const {
        error,
        isTransient,
        builds,
        unsetVariables = [],
        awaitedContent = [],
      } = await this.#command(checkout, line => {
        if (!printed.has(line)) this.#print(line)
      })
      if (awaitedContent.length > 0 && isPreparing(this.#current()?.attempt ?? null)) {
        await this.#change(() => ({ builds, awaitedContent, message: error }))
        return this.#failFetch(new StatusError('Unavailable', error))
      }
      const migrating = store.view(tx => migratingService(tx, nameOf(this.#link), clock.now()))
      if (migrating) [startedMs, startedAtMs] = [clock.monotonic(), clock.now()]
      const missing = missingImages.get(this.#credential.id)
      const limitMs = missing ? IMAGE_WAIT_MS : isTransient ? OUTAGE_WAIT_MS : 0
      const waits = clock.monotonic() - startedMs < limitMs
      const waiting = missing ? GitState.GIT_AWAITING_IMAGE : GitState.GIT_DEPLOYING
      const message = missing ?? (error || 'the deploy command ended without deploying')
      const retriesUntilMs = waits && !migrating ? startedAtMs + limitMs : 0
      const failure = { state: waits ? waiting : GitState.GIT_REJECTED, message, retriesUntilMs }
      await this.#change(attempt => ({
        builds,
        unsetVariables,
        ...(isPreparing(attempt) && failure),
      }))
      if (!(await this.#pause())) return
    }
  }

  async #command(checkout: GitCheckout, onLine: (line: string) => void): Promise<GitDeployResult> {
    const { spec, secrets } = this.#link
    const { ageKey = '', registryAuth = '', variables = {} } = secrets ?? {}
    const { files = [], profiles = [] } = spec ?? {}
    const { commit, builds = {}, subject: message = '' } = this.#current()?.attempt ?? {}
    const settings = { stack: nameOf(this.#link), files, profiles, ageKey, registryAuth, variables }
    const addresses = (): readonly string[] =>
      this.#deps.store.view(tx => addressesOf(tx, settings.stack))
    const skipped = this.#current()?.noCheckpointCommit
    const request = {
      ...settings,
      ...(skipped && commit?.startsWith(skipped) && { skipsCheckpoint: true }),
      addresses,
      force: commit !== undefined && this.#current()?.forcedCommit === commit,
      message,
      builds,
      token: this.#credential.token,
      onLine,
    }
    return checkout.deploy(request, this.#context.signal).catch((error: unknown) => ({
      error: messageOf(error),
      isTransient: hasCode(error, 'Unavailable'),
      builds,
    }))
  }

  /** Returns whether to try again. A newer commit or a sync ends the wait, and the attempt. */
  async #pause(): Promise<boolean> {
    for (let waitedMs = 0; ; waitedMs += GLANCE_MS) {
      const link = this.#current()
      if (!link?.attempt || !isPreparing(link.attempt)) return false
      const isWanted = link.head === link.attempt.commit || isPinPending(link)
      if (!isWanted || link.generation !== link.attempt.generation) return false
      if (waitedMs >= RETRY_MS) return true
      await sleep(this.#deps.clock, GLANCE_MS, this.#context.signal)
    }
  }

  #print(line: string): void {
    const link = this.#current()
    // A rollout that has already failed has added its own lines.
    if (!link || hasFailedRollout(link.attempt)) return
    this.#output.add(line)
    this.#deps.gitHistory?.record(link, this.#output)
  }

  /** Whether this run's attempt was cancelled, or a sync has arrived before its rollout. */
  isObsolete(link: GitLink): boolean {
    const { id, generation, attempt } = link
    const isOutdated = id === this.#link.id && generation !== this.#link.generation
    if (!this.isOwn(link) || isPreparing(attempt)) return isOutdated
    return attempt?.state === GitState.GIT_CANCELLED
  }

  /** Whether the link's latest attempt is this one. */
  isOwn(link: GitLink | undefined): link is GitLink {
    return this.#credential.id !== '' && link?.attempt?.credentialId === this.#credential.id
  }

  /** Returns the link, as long as its latest attempt is this one. */
  #current(): GitLink | undefined {
    const link = this.#deps.store.view(tx => tx.get('link', this.#link.id) ?? null) ?? undefined
    return this.isOwn(link) ? link : undefined
  }

  #change(change: (attempt: GitAttempt | null) => Partial<GitAttempt>): Promise<void> {
    const nowMs = this.#deps.clock.now()
    return this.#write(link =>
      this.isOwn(link) ? withAttempt(link, change(link.attempt), nowMs) : link,
    )
  }

  /** @throws StatusError Aborted if nothing could be stored, so that the run is not repeated at once */
  async #write(change: (link: GitLink, tx: Tx) => GitLink): Promise<void> {
    let isDone = false
    await this.#context.write(tx => {
      const link = tx.get('link', this.#link.id)
      if (!link || isHalted(link) || link.meta?.specVersion !== this.#link.meta?.specVersion) return
      const next = change(link, tx)
      if (!equal(next, link)) tx.update('link', next)
      isDone = true
    })
    if (!isDone) throw new StatusError('Aborted', 'the link was changed')
  }
}

/**
 * Returns each route of a stack as `host/path`, which any user who can view the stack sees, and the
 * host names of other stacks, which a conflict reveals.
 */
function addressesOf(tx: ReadTx, stack: string): readonly string[] {
  const own = servicesOf(tx, stack).flatMap(
    ({ spec }) => spec?.routes.map(({ host, path }) => host + path) ?? [],
  )
  const others = allClaims(tx)
    .filter(({ owner }) => owner !== stack)
    .flatMap(({ routes, heldRoutes }) => [...routes, ...heldRoutes].map(({ host }) => host))
  return [...new Set([...own, ...others])]
}
