// Runs the steps that decide() selects, and stores the result of each.
import type { AcmeSettings, SiteCertificate } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import type { StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import type { LeaderLoop } from '../../controller/loop.ts'
import {
  type LeaderOperation,
  type OperationContext,
  type OperationPlan,
  OperationRunner,
} from '../../controller/operations.ts'
import type { Tx } from '../../state/store/types.ts'
import { accountOperation } from './account-operation.ts'
import { begin } from './begin.ts'
import { AcmeClient } from './client.ts'
import type { AcmeDeps, AcmeStepContext, CertificateEdit } from './context.ts'
import { type AcmeState, type AcmeStep, decide } from './decide.ts'
import { withOrderWait } from '../../../services/routes/order-limit.ts'
import { cleanUp, present } from './dns-challenge.ts'
import { DnsHookRunner } from './dns-hook.ts'
import { afterFailure, isProblem } from './failure.ts'
import { finalize, selectChallenge, validate } from './order.ts'
import { place } from './place.ts'
import { checkRenewal } from './renewal.ts'
import { affectsAcme, certificateOf, readAcmeState, saveAccount, saveCertificate } from './state.ts'

/** Every step has a due time, so a resync only corrects for a clock that was set forward. */
const RESYNC_MS = 30 * 60_000

type StoreEdit = (tx: Tx) => void

/** Obtains and renews the certificates that come from the ACME authority. */
export function acmeCertificates(deps: AcmeDeps): LeaderLoop {
  let steps = new StepOperations(deps)
  let dnsHook: string | undefined
  return new OperationRunner(deps, {
    name: 'acme',
    resource: 'certificate_orders',
    resyncMs: RESYNC_MS,
    notice: change => affectsAcme(change, dnsHook),
    plan() {
      const state = deps.store.view(readAcmeState)
      dnsHook = state.settings?.dnsHook
      return Promise.resolve(steps.plan(state))
    },
    stopped() {
      steps = new StepOperations(deps)
    },
  })
}

/** Turns steps into operations. It lives for one leadership term. */
class StepOperations {
  readonly #deps: AcmeDeps
  readonly #hook = new DnsHookRunner()
  /** The names whose order this leader has begun and has not sent yet. */
  readonly #unsent = new Set<string>()
  #connection: { readonly settings: AcmeSettings; readonly client: AcmeClient } | undefined

  constructor(deps: AcmeDeps) {
    this.#deps = deps
  }

  plan(state: AcmeState): OperationPlan<StoreEdit> {
    const { account, steps, dueMs } = decide(state, this.#deps.clock.now())
    const { settings } = state
    for (const name of this.#unsent) if (!state.wanted.has(name)) this.#unsent.delete(name)
    const operations = steps.map(step => this.#operation(state, step))
    if (account && settings)
      operations.unshift(
        accountOperation(this.#deps, this.#client(settings), { ...state, settings }, account),
      )
    return { operations, dueMs }
  }

  #operation(state: AcmeState, step: AcmeStep): LeaderOperation<StoreEdit> {
    const { kind, certificate } = step
    const { id: name, order } = certificate
    const { log } = this.#deps
    return {
      key: `${name} ${kind} ${state.settingsDigest}`,
      subject: { kind: 'certificate', id: name },
      run: async context => {
        const edit = await this.#run(state, step, context)
        return tx => saveCertificate(tx, edit(certificateOf(tx, name)))
      },
      store: (tx, outcome) => {
        const stored = certificateOf(tx, name)
        if (!equal(stored.order, order) || stored.fingerprint !== certificate.fingerprint)
          return false
        if ('result' in outcome) outcome.result(tx)
        else this.#storeFailure(tx, state, { kind, certificate: stored }, outcome.error)
        return true
      },
      stored: outcome => {
        if ('error' in outcome)
          log.warn('failed to obtain a certificate', { name, error: outcome.error.message })
        else if (kind === 'finalize') log.info('obtained a certificate', { name })
        else if (kind === 'begin' && !order) this.#unsent.add(name)
      },
    }
  }

  #run(state: AcmeState, step: AcmeStep, operation: OperationContext): Promise<CertificateEdit> {
    const { kind, certificate } = step
    const { settings, account } = state
    const local = { ...operation, deps: this.#deps, certificate }
    if (kind === 'clean-up') return cleanUp(local, this.#hook)
    if (kind === 'hold') return Promise.resolve(withOrderWait)
    if (kind === 'withdraw' || !settings) return Promise.resolve(withdraw)
    const context: AcmeStepContext = {
      ...local,
      settings,
      client: this.#client(settings),
      // Only the renewal check, which is not signed, runs without an account.
      account: account ?? { directoryUrl: '', keyPem: '', url: '', email: '' },
    }
    switch (kind) {
      case 'begin':
        return begin(context)
      case 'place':
        return place(context, this.#unsent.delete(certificate.id))
      case 'challenge':
        return selectChallenge(context)
      case 'present':
        return present(context, this.#hook)
      case 'validate':
        return validate(context)
      case 'finalize':
        return finalize(context)
      case 'check-renewal':
        return checkRenewal(context)
    }
  }

  #storeFailure(tx: Tx, state: AcmeState, step: AcmeStep, error: StatusError): void {
    const { clock, random } = this.#deps
    const attempt = { nowMs: clock.now(), settingsDigest: state.settingsDigest }
    const failed = afterFailure(step.certificate, error, attempt)
    saveCertificate(tx, step.kind === 'present' ? withNewRun(failed, newId(random)) : failed)
    // Registering again shows whether the authority has lost or deactivated the account.
    const { acmeAccount } = tx.cluster()
    const isAccountInDoubt =
      isProblem(error, 'accountDoesNotExist') ||
      (step.kind === 'place' && isProblem(error, 'unauthorized'))
    if (isAccountInDoubt && acmeAccount && equal(acmeAccount, state.account))
      saveAccount(tx, { ...acmeAccount, url: '' })
  }

  #client(settings: AcmeSettings): AcmeClient {
    const { internet, clock } = this.#deps
    if (!this.#connection || !equal(this.#connection.settings, settings))
      this.#connection = { settings, client: new AcmeClient(internet, clock, settings) }
    return this.#connection.client
  }
}

/** Abandons the attempt to replace a certificate. Only a back-off that protects a limit remains. */
function withdraw(certificate: SiteCertificate): SiteCertificate {
  if (certificate.order && certificate.acme?.rejections) return { ...certificate, order: null }
  const acme = certificate.acme && { ...certificate.acme, rejections: 0 }
  return { ...certificate, order: null, error: '', failures: 0, nextAttemptMs: 0, acme }
}

/** Makes the next attempt run the hook again, instead of finding the run that failed. */
function withNewRun(certificate: SiteCertificate, runId: string): SiteCertificate {
  const { acme } = certificate
  if (!acme?.dnsRecord) return certificate
  return { ...certificate, acme: { ...acme, dnsRecord: { ...acme.dnsRecord, runId } } }
}
