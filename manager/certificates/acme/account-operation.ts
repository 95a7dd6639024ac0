// Creates the account key, and registers it in a separate step once it has been stored.
import { make } from '../../../proto/codec.ts'
import { newKeyPem } from '../../../proto/csr.ts'
import { type AcmeSettings, v1 } from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import type { LeaderOperation } from '../../controller/operations.ts'
import type { Tx } from '../../state/store/types.ts'
import { externalAccountKey, registerAccount } from './account.ts'
import type { AcmeClient } from './client.ts'
import type { AcmeDeps } from './context.ts'
import type { AcmePlan, AcmeState } from './decide.ts'
import { afterFailure, isProblem } from './failure.ts'
import { certificateOf, saveAccount, saveCertificate } from './state.ts'

/** The number of certificates on which one failure is recorded, so that a transaction holds them. */
const REPORTED_MAX = 100

export function accountOperation(
  { store, clock, log }: AcmeDeps,
  client: AcmeClient,
  { settings, settingsDigest, account }: AcmeState & { readonly settings: AcmeSettings },
  { kind, waiting }: NonNullable<AcmePlan['account']>,
): LeaderOperation<(tx: Tx) => void> {
  const { directoryUrl } = settings
  return {
    key: `${kind} ${settingsDigest}`,
    subject: { kind: 'cluster', id: store.view(tx => tx.cluster().id) },
    async run({ signal }) {
      const hmacKey = store.view(tx => externalAccountKey(tx, settings))
      const keyPem = account?.keyPem ?? ''
      const next =
        kind === 'register'
          ? await registerAccount({ client, settings, keyPem, hmacKey, signal })
          : make(v1.AcmeAccount, { directoryUrl, keyPem: newKeyPem() })
      return tx => saveAccount(tx, next)
    },
    store(tx, outcome) {
      if (!equal(tx.cluster().acmeAccount ?? undefined, account)) return false
      if ('result' in outcome) {
        outcome.result(tx)
        return true
      }
      // The key of a deactivated account can never be used again.
      if (isProblem(outcome.error, 'unauthorized')) saveAccount(tx, null)
      const error = outcome.error
      // Users look for the reason on their certificates, whose back-off also delays the retry.
      for (const { id } of waiting.slice(0, REPORTED_MAX)) {
        const attempt = { nowMs: clock.now(), settingsDigest }
        saveCertificate(tx, afterFailure(certificateOf(tx, id), error, attempt))
      }
      return true
    },
    stored(outcome) {
      if ('error' in outcome)
        log.warn('failed to register the ACME account', { error: outcome.error.message })
      else if (kind === 'register') log.info('registered the ACME account', { directoryUrl })
    },
  }
}
