// Applies a Compose file's `x-skein.backup`, and says in the plan what the backups include.
import { make } from '../../../../proto/codec.ts'
import {
  type PathLocation,
  type Service,
  type Stack,
  StackChange,
  v1,
} from '../../../../proto/index.ts'
import { equal } from '../../../../runtime/equal.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { claimsOfSpec } from '../../../../services/data/claims.ts'
import { backupsOf, destinationName, mapBackups } from '../../../../services/backup/destinations.ts'
import { PATH_LABEL } from '../../../../services/data/bound-volume.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { isGlobal } from '../../../../services/service/service.ts'
import { settingsVolume, withBackupSettings } from '../../../../services/backup/stack-backup.ts'
import { usesDefaultPassword } from '../../../data/volumes/backup/default-password.ts'
import { canSplit } from '../../../data/volumes/backup/single-copy.ts'
import { holderWarnings } from '../../../data/volumes/holders/placement.ts'
import type { ReadTx, Tx } from '../../../state/store/types.ts'
import {
  type ApplyBackupSettings,
  describeBackupChange,
  withDeclared,
} from '../data/backup-settings.ts'
import type { DeclaredStack } from '../model/declared.ts'
import { partsOf } from '../model/labels.ts'
import type { StackPlanBuilder } from '../model/plan.ts'
import { backedUpData, holderRisks, omissionWarnings, EXCLUDED, SEVERAL_NODES } from './data.ts'
import { NO_FAILOVER } from '../../../../services/backup/volume-policy.ts'

const EXCLUDED_MAX = 1_000
const NO_SETTINGS = make(v1.StackBackupSettings, {})

export interface StackBackupDeploy {
  /** The current version of each declared secret, by name. */
  readonly secrets: ReadonlyMap<string, string>
  readonly applySettings: ApplyBackupSettings
}

/** A deploy keeps the destinations that only commands have added. */
export function deployStackBackup(
  tx: Tx,
  { name, backupSettings }: DeclaredStack,
  plan: StackPlanBuilder,
  { secrets, applySettings }: StackBackupDeploy,
): void {
  const [stack] = tx.byName('stack', name)
  if (!stack || !(backupSettings ?? stack.backupSettings)) return
  const declared = mapBackups(backupSettings ?? NO_SETTINGS, backup => ({
    ...backup,
    secret: secrets.get(backup.secret) ?? backup.secret,
  }))
  if (backupsOf(declared).some(({ everyMs }) => everyMs === 0))
    throw new StatusError('InvalidArgument', `stack ${name}: x-skein.backup requires "every"`)
  const before = settingsVolume(stack)
  const settings = withDeclared(tx, before, declared, applySettings)
  const after = withBackupSettings(
    stack,
    settings,
    (backupSettings ?? stack.backupSettings)?.exclude ?? [],
  )
  if (equal(stack.backupSettings, after.backupSettings)) return
  storeBackupSettings(tx, after)
  const details = describeBackupChange(before, settings).filter(text => text !== NO_FAILOVER)
  plan.add({
    kind: 'backup',
    name,
    change: stack.backupSettings ? StackChange.CHANGE : StackChange.ADD,
    details,
  })
}

/** @throws StatusError InvalidArgument */
export function storeBackupSettings(tx: Tx, stack: Stack): void {
  const reject = (problem: string): never => {
    throw new StatusError('InvalidArgument', `stack ${nameOf(stack)}: ${problem}`)
  }
  if (stack.backupSettings) {
    if (backupsOf(stack.backupSettings).some(({ before }) => before !== ''))
      reject("a command before the backup belongs in a volume's own settings")
    if (stack.backupSettings.exclude.length > EXCLUDED_MAX)
      reject(`too much data is excluded from backups (limit ${EXCLUDED_MAX} names)`)
  }
  tx.update('stack', stack)
}

/** Call this once the relative paths have their volumes. */
export function adviseStackBackup(
  tx: ReadTx,
  { name, locations = [] }: DeclaredStack,
  plan: StackPlanBuilder,
): void {
  const [stack] = tx.byName('stack', name)
  if (!stack?.backupSettings) return
  const data = backedUpData(tx, stack)
  const omitted = new Map(data.omitted)
  for (const each of stack.backupSettings.exclude) omitted.set(each, EXCLUDED)
  const paths = locations.map(({ location }) => location)
  const expected = partsOf(tx, 'service', name).flatMap(service => writtenData(tx, service, paths))
  for (const each of expected)
    if (each.isSplit && !omitted.has(each.name)) omitted.set(each.name, SEVERAL_NODES)
  plan.remark([...omissionWarnings(stack, omitted), ...holderRisks(tx, stack, data)])
  plan.warn(holderWarnings(tx, settingsVolume(stack)))
  const known = new Set([...omitted.keys(), ...data.volumes.map(each => each.name)])
  const added = new Set(expected.map(each => each.name)).difference(known)
  if (added.size > 0) plan.warn(passwordWarnings(tx, stack, [...added]))
  if (!plan.step({ kind: 'backup', name })) return
  const names = new Set([...expected, ...data.volumes].map(each => each.name))
  const covered = [...names].filter(each => !omitted.has(each))
  const details = [
    `covers ${[...covered, 'all local data that appears later'].join(', ')}`,
    ...(omitted.size > 0 ? [`leaves out ${[...omitted.keys()].join(', ')}`] : []),
  ]
  plan.add({ kind: 'backup', name, details })
}

function passwordWarnings(tx: ReadTx, stack: Stack, added: readonly string[]): readonly string[] {
  const settings = settingsVolume(stack)
  return backupsOf(settings)
    .filter(each => usesDefaultPassword(tx, settings, each))
    .map(
      each =>
        `stack ${nameOf(stack)}: ${added.join(', ')} cannot get a repository in ${destinationName(settings, each)} until that destination has its own password; for the steps, run: skein status`,
    )
}

/** The volumes need not exist yet. */
function writtenData(
  tx: ReadTx,
  service: Service,
  paths: readonly PathLocation[],
): readonly { readonly name: string; readonly isSplit: boolean }[] {
  return claimsOfSpec(service.spec?.task).flatMap(({ kind, name, writes, isFixed, mount }) => {
    if (!writes || !isFixed) return []
    const isOnEachNode = service.spec !== null && isGlobal(service.spec)
    if (kind === 'anonymous')
      return { name: `${nameOf(service)}:${mount.target}`, isSplit: isOnEachNode }
    if (kind === 'path') {
      const path = paths.find(each => each.path === mount.source)
      return path ? { name: path.name, isSplit: isOnEachNode || path.nodeId === '' } : []
    }
    const volume =
      tx.byName('volume', name)[0] ?? make(v1.Volume, { spec: { annotations: { name } } })
    const isSplit = isOnEachNode || canSplit(tx, volume, service)
    return { name: volume.spec?.annotations?.labels[PATH_LABEL] ?? name, isSplit }
  })
}
