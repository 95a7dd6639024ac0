// Reads and writes the `x-skein` section of a top-level volume, which configures backups and
// failover, and the top-level `x-skein.backup`, which backs up the whole stack.
import { make } from '../../../proto/codec.ts'
import { type StackBackupSettings, v1, type VolumeBackup } from '../../../proto/index.ts'
import type { VolumePolicy } from '../../backup/volume-policy.ts'
import { keys } from '../key-support.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { duration, type ComposeMapping } from '../write/values.ts'
import { positiveMs, readRetention, writeRetention } from './retention.ts'
import { backupsOf } from '../../backup/destinations.ts'
import { backupMode } from '../../backup/mode.ts'
import { equal } from '../../../runtime/equal.ts'
import { readExclude, type ReadFile } from './checkpoint.ts'

export const VOLUME_EXTENSION = keys('backup failover')
export const VOLUME_BACKUP = keys('to every keep mode copies before before_service secret')
export const STACK_BACKUP = keys('to every keep mode copies secret exclude')
export const VOLUME_FAILOVER = keys('after max_age')
const COUNT_MAX = 2 ** 31
const MODES = { 'auto-pause': 'auto', live: 'live', pause: 'pause', stop: 'stop' } as const

/** The compose file's secrets, indexed by their key in the file. */
type Secrets = ReadonlyMap<string, { readonly name: string }>

export function readVolumePolicy(extension: ComposeReader, secrets: Secrets): VolumePolicy {
  extension.only(VOLUME_EXTENSION)
  const [backup = null, ...otherBackups] = (extension.get('backup')?.asList() ?? []).map(each =>
    backupOf(each.only(VOLUME_BACKUP), secrets),
  )
  const failover = extension.get('failover')?.only(VOLUME_FAILOVER)
  if (!backup)
    failover?.fail(
      'requires scheduled backups; add, for example, backup: { to: cluster, every: 1m }',
    )
  return {
    backup,
    otherBackups,
    failover: failover
      ? {
          afterMs: positiveMs(failover.get('after')),
          maxAgeMs: positiveMs(failover.get('max_age')),
        }
      : null,
  }
}

/** A stack's backups pause by default, because only a pause makes its volumes agree. */
export function readStackBackup(
  section: ComposeReader | undefined,
  file: ReadFile,
): StackBackupSettings | undefined {
  const entries = section?.asList().map(each => each.only(STACK_BACKUP)) ?? []
  const [backup, ...otherBackups] = entries.map(each => {
    const { defaultMode, ...settings } = backupOf(each, file.context.secrets)
    return defaultMode ? { ...settings, pause: true } : settings
  })
  const [exclude = [], ...others] = entries.map(each => readExclude(each, file))
  const differing = others.findIndex(other => !equal(other.toSorted(), exclude.toSorted()))
  if (differing >= 0) entries[differing + 1]?.fail('all destinations must have the same "exclude"')
  return backup && { backup, otherBackups, exclude }
}

/** Returns the keys of the secrets that are used for backing up the stack or its volumes. */
export function backupSecretKeys(root: ComposeReader): readonly string[] {
  const volumes = (root.get('volumes')?.entries() ?? []).map(([, volume]) => volume)
  return [root, ...volumes]
    .flatMap(owner => owner.peek('x-skein')?.peek('backup')?.asList() ?? [])
    .flatMap(backup => backup.peek('secret')?.text() ?? [])
}

/**
 * Builds the `x-skein` section for a volume policy.
 * @param secretKey returns the key of a secret in the exported file
 */
export function writeVolumePolicy(
  policy: VolumePolicy,
  secretKey: (name: string) => string,
): ComposeMapping {
  const { failover } = policy
  if (!policy.backup) return {}
  const backups = backupsOf(policy).map(backup => writeBackup(backup, secretKey, 'auto'))
  return {
    backup: backups.length > 1 ? backups : backups[0],
    failover: failover && {
      after: duration(failover.afterMs),
      max_age: duration(failover.maxAgeMs),
    },
  }
}

/** Builds the top-level `x-skein.backup`. @param secretKey see writeVolumePolicy() */
export function writeStackBackup(
  settings: StackBackupSettings,
  secretKey: (name: string) => string,
): ComposeMapping {
  const backups = backupsOf(settings).map(backup => ({
    ...writeBackup(backup, secretKey, 'pause'),
    exclude: settings.exclude,
  }))
  return { backup: backups.length > 1 ? backups : backups[0] }
}

function writeBackup(
  backup: VolumeBackup,
  secretKey: (name: string) => string,
  defaultMode: ReturnType<typeof backupMode>,
): ComposeMapping {
  const mode = backupMode(backup)
  return {
    to: backup.repository,
    every: duration(backup.everyMs),
    keep: writeRetention(backup),
    mode: Object.entries(MODES).find(([, each]) => each === mode && each !== defaultMode)?.[0],
    copies: backup.copies > 1 ? backup.copies : undefined,
    before: backup.before,
    before_service: backup.beforeService,
    secret: backup.secret && secretKey(backup.secret),
  }
}

function backupOf(backup: ComposeReader, secrets: Secrets): VolumeBackup {
  const mode = backup.get('mode')?.choice(MODES)
  const secret = backup.get('secret')
  return make(v1.VolumeBackup, {
    repository: backup.get('to')?.text() || backup.fail('"to" is required'),
    everyMs: positiveMs(backup.get('every') ?? backup.fail('"every" is required')),
    ...readRetention(backup.get('keep')),
    copies: backup.get('copies')?.integer(1, COUNT_MAX) ?? 0,
    ...(mode === undefined && { defaultMode: true }),
    ...(mode === 'auto' && { autoPause: true }),
    pause: mode === MODES.pause,
    stop: mode === MODES.stop,
    before: backup.get('before')?.text() ?? '',
    beforeService: backup.get('before_service')?.text() ?? '',
    secret: secret
      ? (secrets.get(secret.text())?.name ??
        secret.fail(`secret "${secret.text()}" is not declared in the top-level "secrets" section`))
      : '',
  })
}
