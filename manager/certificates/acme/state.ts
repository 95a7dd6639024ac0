// Reads what the ACME loop decides on, and writes its results.
import { make } from '../../../proto/codec.ts'
import {
  type AcmeAccount,
  CertificateIssuer,
  type SiteCertificate,
  v1,
} from '../../../proto/index.ts'
import type { ReadTx, StoreChange, Tx } from '../../state/store/types.ts'
import { wantedCertificates } from '../wanted.ts'
import type { AcmeState } from './decide.ts'
import { digestOf } from './keys.ts'
import { retainedSpecs } from '../../../services/release/working-revision.ts'

export function readAcmeState(tx: ReadTx): AcmeState {
  const [cluster] = tx.list('cluster')
  const settings = cluster?.spec?.proxy?.acme ?? undefined
  const wanted = new Set<string>()
  for (const [name, { issuer }] of settings ? wantedCertificates(tx) : [])
    if (issuer === CertificateIssuer.ISSUER_ACME) wanted.add(name)
  const missing = [...wanted].filter(name => !tx.get('certificate', name))
  const hookVersion = settings && tx.byName('service', settings.dnsHook)[0]?.meta?.specVersion
  return {
    settings,
    settingsDigest: settings ? digestOf(JSON.stringify([settings, hookVersion])) : '',
    account: cluster?.acmeAccount ?? undefined,
    wanted,
    certificates: [...tx.list('certificate'), ...missing.map(emptyCertificate)],
  }
}

/** Whether a change may alter the result of readAcmeState(). */
export function affectsAcme(change: StoreChange, dnsHook: string | undefined): boolean {
  if (change.kind === 'cluster' || change.kind === 'certificate') return true
  if (dnsHook === undefined) return false
  if (change.kind === 'container')
    return [change.before, change.after].some(each => each?.spec?.routes.length)
  if (change.kind !== 'service') return false
  return [change.before, change.after]
    .flatMap(each => (each ? retainedSpecs(each) : []))
    .some(spec => spec.routes.length || spec.annotations?.name === dnsHook)
}

/** Returns the stored certificate, or an empty one. */
export function certificateOf(tx: ReadTx, name: string): SiteCertificate {
  return tx.get('certificate', name) ?? emptyCertificate(name)
}

export function saveCertificate(tx: Tx, certificate: SiteCertificate): void {
  if (tx.get('certificate', certificate.id)) tx.update('certificate', certificate)
  else tx.create('certificate', certificate)
}

export function saveAccount(tx: Tx, acmeAccount: AcmeAccount | null): void {
  tx.update('cluster', { ...tx.cluster(), acmeAccount })
}

function emptyCertificate(id: string): SiteCertificate {
  return make(v1.SiteCertificate, { id })
}
