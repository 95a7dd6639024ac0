// Lists, renews and removes site certificates. The leader's loops issue them.
import { make } from '../../proto/codec.ts'
import {
  CertificateIssuer,
  type CertificateListing,
  type ListCertificatesResponse,
  type RemoveCertificateRequest,
  type RenewCertificateRequest,
  type SiteCertificate,
  v1,
} from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import { failedPrecondition, StatusError } from '../../runtime/errors.ts'
import { redact } from '../../services/kinds/redact.ts'
import { normalizeHost } from '../../services/routes/address.ts'
import { allowsHostName } from '../access/host-names.ts'
import { userOf } from '../access/principal.ts'
import { type WantedCertificate, wantedCertificates } from '../certificates/wanted.ts'
import type { ReadTx } from '../state/store/types.ts'
import type { ControlDeps } from './deps.ts'

const { ISSUER_NONE, ISSUER_ACME, ISSUER_CLUSTER, ISSUER_SECRET } = CertificateIssuer

export async function listCertificates({ store }: ControlDeps): Promise<ListCertificatesResponse> {
  return { certificates: store.view(certificateListings) }
}

export function certificateListings(tx: ReadTx): readonly CertificateListing[] {
  const wanted = wantedCertificates(tx)
  const hosts = new Set([...wanted.keys(), ...tx.list('certificate').map(({ id }) => id)])
  return [...hosts].toSorted().map(id => ({
    certificate: redact(
      'certificate',
      tx.get('certificate', id) ?? make(v1.SiteCertificate, { id }),
    ),
    wantedIssuer: wanted.get(id)?.issuer ?? ISSUER_NONE,
  }))
}

/** Makes the renewal due now, and ends any back-off. The current certificate stays in service. */
export async function renewCertificate(
  deps: ControlDeps,
  { name }: RenewCertificateRequest,
  caller: Caller,
): Promise<object> {
  const host = normalizeHost(name)
  await deps.store.update(tx => {
    const [stored, wanted] = [tx.get('certificate', host), wantedCertificates(tx).get(host)]
    const user = userOf(tx, caller, deps.clock.now())
    if ((!stored && !wanted) || (user && !allowsHostName(tx, user, 'view', host)))
      throw notFound(host)
    const obstacle = renewalObstacle(host, stored, wanted)
    if (obstacle) throw failedPrecondition(`certificate ${host} cannot be renewed: ${obstacle}`)
    // If nothing is stored, the first attempt is already due.
    if (stored)
      tx.update('certificate', { ...stored, renewAtMs: deps.clock.now(), nextAttemptMs: 0 })
  })
  return {}
}

function renewalObstacle(
  host: string,
  stored: SiteCertificate | undefined,
  wanted: WantedCertificate | undefined,
): string | undefined {
  if (!wanted) return 'no route uses it'
  if (wanted.issuer === ISSUER_SECRET)
    return 'it comes from a secret; store the new certificate in a new secret, and update the route'
  if (wanted.issuer === ISSUER_CLUSTER && stored?.issuer === ISSUER_ACME && !wanted.isExplicit)
    return `ACME is disabled; to enable it, see: skein certificate enable --help; to use the cluster's authority instead, run: skein certificate rm --force ${host}`
  return undefined
}

export async function removeCertificate(
  { store }: ControlDeps,
  { name, force }: RemoveCertificateRequest,
): Promise<object> {
  const host = normalizeHost(name)
  await store.update(tx => {
    if (!tx.get('certificate', host)) throw notFound(host)
    if (!force && wantedCertificates(tx).has(host))
      throw failedPrecondition(
        `certificate ${host} is in use; to replace it without interrupting HTTPS, run: skein certificate renew ${host}; to remove it anyway, add --force`,
      )
    tx.delete('certificate', host)
  })
  return {}
}

function notFound(host: string): StatusError {
  return new StatusError('NotFound', `certificate ${host} not found`)
}
