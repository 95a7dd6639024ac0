// Names the files of certificates. Only HAProxy can tell whether it accepts a certificate, so those
// that it rejects are left out when the plan is applied.
import type { CertificateEntry } from '../../../../proto/index.ts'
import { memoized } from '../../../../runtime/collections.ts'
import { FALLBACK_HOST } from '../../../../services/routes/identity.ts'
import type { HaproxyPlan } from '../types.ts'
import { digestOf, isHostOrWildcard } from './names.ts'
import { reuseMap } from './reuse.ts'

/** File names are limited to 255 bytes, and temporary files need a suffix. */
const MAX_NAME_IN_FILE = 200

const fileOf = memoized(({ name }: CertificateEntry) => {
  const readable = name.startsWith('*.') ? `wildcard-${name.slice(2)}` : `site-${name}`
  const stem = name.length > MAX_NAME_IN_FILE ? digestOf(name) : readable
  return { file: isHostOrWildcard(name) ? `${stem}.pem` : undefined }
})

export function planCertificates(
  entries: Iterable<CertificateEntry>,
  previous: HaproxyPlan['certificates'] | undefined,
): HaproxyPlan['certificates'] {
  const planned = new Map<string, CertificateEntry>()
  for (const entry of entries) {
    const { file } = fileOf(entry)
    if (file === undefined) continue
    const known = previous?.get(file)
    planned.set(
      file,
      known?.pem === entry.pem && known.fingerprint === entry.fingerprint ? known : entry,
    )
  }
  return reuseMap(planned, previous)
}

/** Returns only the fallback certificate. If a plan has one, its configuration requires it. */
export function fallbackOf(certificates: HaproxyPlan['certificates']): HaproxyPlan['certificates'] {
  return new Map([...certificates].filter(([, { name }]) => name === FALLBACK_HOST))
}
