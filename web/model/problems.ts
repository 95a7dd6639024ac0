// How the console presents the problems that the manager lists.
import type { Problem } from '../../proto/index.ts'
import type { DisplayState } from './display-state.ts'

export function problemLook({ code, severity }: Pick<Problem, 'code' | 'severity'>): DisplayState {
  if (code === 'node-down') return 'lost'
  return severity === 'critical' ? 'failed' : 'waiting'
}

/** Returns the page on which the problem can be investigated. */
export function problemHref({ code, kind, id, name }: Problem): string {
  if (code.startsWith('backup-')) return '#/backups'
  if (kind === 'cluster' || code === 'manager-unreachable') return '#/managers'
  if (kind === 'link' || kind === 'stack') return `#/stacks/${name}`
  if (kind === 'channel') return '#/alerts'
  if (kind === 'route' || kind === 'certificate') return '#/routes'
  return kind === 'network' || kind === 'volume' ? `#/${kind}s` : `#/${kind}s/${id}`
}
