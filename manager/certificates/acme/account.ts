// Registers the cluster's account with the authority.
import type { AcmeAccount, AcmeSettings } from '../../../proto/index.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import { asList } from '../../../runtime/json.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { AcmeClient } from './client.ts'
import { AcmeFailure } from './failure.ts'
import { externalBinding } from './keys.ts'

interface AccountRequest {
  readonly client: AcmeClient
  readonly settings: AcmeSettings
  readonly keyPem: string
  /** The key for external account binding, if the settings specify one. */
  readonly hmacKey: Uint8Array | undefined
  readonly signal: AbortSignal
}

/**
 * Registers the key, or finds the account that already has it, and sets the contact address. It is
 * safe to repeat.
 */
export async function registerAccount(request: AccountRequest): Promise<AcmeAccount> {
  const { client, keyPem, hmacKey, signal } = request
  const { directoryUrl, email, eabKeyId: keyId } = request.settings
  const { newAccount, requiresExternalAccount } = await client.directory(signal)
  if (requiresExternalAccount && !hmacKey)
    throw new AcmeFailure(
      'transient',
      'the authority requires an external account binding; pass the key ID and the HMAC key that it gave you to: skein certificate enable',
    )
  const contact = email === '' ? [] : [`mailto:${email}`]
  const payload = {
    termsOfServiceAgreed: true,
    contact,
    externalAccountBinding: hmacKey && externalBinding(keyPem, newAccount, { keyId, hmacKey }),
  }
  const { location: url, json } = await client.post(
    { keyPem, url: '' },
    newAccount,
    payload,
    signal,
  )
  if (url === '') throw new AcmeFailure('rejected', 'the authority returned no URL for the account')
  // An existing account is returned unchanged.
  if (asList(json['contact']).join() !== contact.join())
    await client.post({ keyPem, url }, url, { contact }, signal)
  return { directoryUrl, keyPem, url, email }
}

/** @throws AcmeFailure if the secret is missing or does not contain a key */
export function externalAccountKey(tx: ReadTx, settings: AcmeSettings): Uint8Array | undefined {
  const { eabKeyId, eabSecret } = settings
  if (eabKeyId === '') return undefined
  const data = tx.byName('secret', eabSecret)[0]?.spec?.data
  const what = `secret ${eabSecret}, which holds the key for external account binding,`
  if (!data) throw new AcmeFailure('transient', `${what} does not exist; create it again`)
  const text = decodeUtf8(data).trim()
  if (/^[\w+/-]+=*$/.test(text)) return Buffer.from(text, 'base64url')
  throw new AcmeFailure(
    'transient',
    `${what} is not base64url; store only the HMAC key, exactly as the authority shows it`,
  )
}
