import type { AcmeAccount, AcmeSettings, SiteCertificate } from '../../../proto/index.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import type { OperationContext } from '../../controller/operations.ts'
import type { OpenStream } from '../../nodes/dispatcher/streams.ts'
import type { InternetClient } from '../internet.ts'
import type { AcmeClient, AcmeResponse } from './client.ts'

export interface AcmeDeps extends LoopDeps {
  readonly internet: InternetClient
  readonly openStream: OpenStream
}

/** What one step for one certificate works with. */
export interface AcmeStepContext extends OperationContext {
  readonly deps: AcmeDeps
  readonly client: AcmeClient
  readonly settings: AcmeSettings
  readonly account: AcmeAccount
  /** The certificate as it was stored when the step started. */
  readonly certificate: SiteCertificate
}

/** The result of a step, which the loop applies to the stored certificate. */
export type CertificateEdit = (stored: SiteCertificate) => SiteCertificate

/** Sends a request that is signed by the account. Without a payload, it reads the resource. */
export function signed(
  { client, account, signal }: AcmeStepContext,
  url: string,
  payload?: object,
): Promise<AcmeResponse> {
  return client.post(account, url, payload, signal)
}
