import type { VolumeBackup } from '../../proto/index.ts'
import { formatDuration } from '../../services/resource/parse.ts'
import { ago } from '../output/ago.ts'
import { bytesText } from '../output/pretty.ts'

/** Formats the cluster backup settings and the results of the latest runs. */
export function scheduleText(backup: VolumeBackup, nowMs: number): string {
  const { repository, secret, everyMs, keep, runId, succeededAtMs, totalBytes, late } = backup
  const every = everyMs > 0 ? `every ${formatDuration(everyMs)}` : 'none (on request only)'
  const success =
    succeededAtMs > 0 ? `${ago(succeededAtMs, nowMs)}, ${bytesText(totalBytes)}` : 'never'
  return [
    `Repository:    ${repository.replace(/(:\/\/[^/:@]*):[^/@]*@/, '$1:***@')}`,
    `Secret:        ${secret}`,
    `Schedule:      ${every}, keeping ${keep > 0 ? keep : 'all'}${runId ? '; a backup is running' : ''}`,
    ...(backup.withContent === true ? ['Includes:      built images and project files'] : []),
    `Last success:  ${success}${late ? ' (late)' : ''}`,
    `Last error:    ${backup.error || 'none since the last success'}`,
    '',
  ].join('\n')
}
