import { LogArchive } from '../../agent/logs/archive.ts'
import { systemLargeFiles } from '../../runtime/large-files.ts'
import { parseBytes, parseLongDurationMs } from '../../services/resource/parse.ts'
import type { NodeDeps } from './options.ts'

/** @param stateDir the agent's directory, which is removed when the node leaves the cluster */
export function nodeLogArchive(
  { config, clock, random, fs, log }: NodeDeps,
  stateDir: string,
  isUnderPressure: () => boolean,
): LogArchive {
  return new LogArchive({
    clock,
    random,
    fs,
    log: log.child({ room: 'logs' }),
    largeFiles: systemLargeFiles,
    directory: `${stateDir}/logs`,
    retentionMs: parseLongDurationMs(config.logRetention),
    maxBytes: parseBytes(config.logArchiveSize),
    isUnderPressure,
  })
}
