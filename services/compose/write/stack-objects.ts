import type { CallsOf } from '../../../proto/handlers.ts'
import type { Service } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { nameOf } from '../../kinds/object-names.ts'
import { STACK_LABEL } from '../stack.ts'
import type { ComposeExportObjects } from './compose-text.ts'
import { declaredBackupSettings } from '../../backup/stack-backup.ts'

type Lists = `list${'Services' | 'Networks' | 'Secrets' | 'Configs' | 'Stacks' | 'Volumes'}`

/** A stack's services, and all other objects that the caller may view. */
export interface ExportedStack extends Required<ComposeExportObjects> {
  readonly stack: string
  readonly services: readonly Service[]
}

/**
 * Reads what an export needs, with the caller's permissions.
 * @param askEngines whether to include the volumes that only the engines have recorded
 * @throws StatusError NotFound if the stack has no services
 */
export async function readExportedStack(
  control: Pick<CallsOf<'Control'>, Lists>,
  stack: string,
  askEngines = false,
): Promise<ExportedStack> {
  const [all, { networks }, { secrets }, { configs }, { stacks }, { volumes }] = await Promise.all([
    control.listServices({}),
    control.listNetworks({}),
    control.listSecrets({}),
    control.listConfigs({}),
    control.listStacks({}),
    control.listVolumes({ askEngines }),
  ])
  const services = all.services.filter(
    ({ spec, retiring }) => spec?.annotations?.labels[STACK_LABEL] === stack && !retiring,
  )
  if (services.length === 0) throw new StatusError('NotFound', `stack ${stack} has no services`)
  const record = stacks.find(each => nameOf(each.stack) === stack)?.stack
  const leaving = new Set(record?.leaving.map(({ id }) => id))
  const atomic = record?.atomic === true
  const checkpoint = record?.checkpointSettings ?? null
  const backupSettings = (record && declaredBackupSettings(record)) ?? undefined
  return {
    stack,
    services,
    networks,
    secrets,
    configs,
    volumes,
    leaving,
    atomic,
    checkpoint,
    backupSettings,
  }
}
