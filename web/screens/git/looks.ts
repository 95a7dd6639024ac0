import type { GitLinkState } from '../../../services/git/link-text.ts'
import type { DisplayState } from '../../model/display-state.ts'

export const LINK_LOOKS: Readonly<Record<GitLinkState, DisplayState>> = {
  pending: 'waiting',
  deploying: 'starting',
  'awaiting image': 'waiting',
  'rolling out': 'starting',
  succeeded: 'done',
  rejected: 'failed',
  failed: 'failed',
  'rolled back': 'failed',
  failing: 'failed',
  cancelled: 'off',
  paused: 'off',
}
