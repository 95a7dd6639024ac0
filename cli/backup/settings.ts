import { make } from '../../proto/codec.ts'
import { type BackupUpdate, v1, type VolumeBackup } from '../../proto/index.ts'
import { sanitizeLine } from '../../runtime/text.ts'
import type { CommandContext } from '../context.ts'
import { wholeNumber } from '../flags/values.ts'
import { updatedFields } from '../../services/backup/mode.ts'

type Specified = { readonly [Field in keyof VolumeBackup]?: VolumeBackup[Field] | undefined }

/** Builds the request fields that update the specified settings and leave the others unchanged. */
export function settingsUpdate(
  specified: Specified,
  newRepository = false,
): {
  readonly settings: VolumeBackup | null
  readonly update: BackupUpdate
} {
  const entries = Object.entries(specified).filter(([, value]) => value !== undefined)
  const settings = entries.length === 0 ? null : make(v1.VolumeBackup, Object.fromEntries(entries))
  return { settings, update: { fields: updatedFields(Object.fromEntries(entries)), newRepository } }
}

/** Parses the value of `--keep`. @throws Failure unless the value is "all" or a positive number */
export function keepCount(keep: string | undefined): number | undefined {
  if (keep === undefined) return undefined
  return keep === 'all' ? 0 : wholeNumber('--keep', keep, 1)
}

export function printWarnings({ stderr }: CommandContext, warnings: readonly string[]): void {
  for (const warning of warnings) stderr.write(`Warning: ${sanitizeLine(warning)}\n`)
}
