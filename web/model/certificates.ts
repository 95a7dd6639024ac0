import type { CertificateListing } from '../../proto/index.ts'
import {
  type SiteCertificateState,
  certificateStatus,
  isExpiring,
} from '../../services/routes/certificate-status.ts'
import type { DisplayState } from './display-state.ts'

const LOOKS: Readonly<Record<SiteCertificateState, DisplayState>> = {
  unused: 'off',
  pending: 'starting',
  failed: 'failed',
  expired: 'failed',
  'renewal failed': 'waiting',
  renewing: 'starting',
  valid: 'running',
}

export function certificateLook(listing: CertificateListing, nowMs: number): DisplayState {
  return isExpiring(listing, nowMs) ? 'waiting' : LOOKS[certificateStatus(listing, nowMs)]
}
